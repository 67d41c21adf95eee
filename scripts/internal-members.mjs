/**
 * Decides which members of a public class or interface are internal. The declarations of the package, the reference of the library
 * and the list of public names all leave those out.
 *
 * A member is internal if its comment has the tag `@internal`. A class with few members for users lists those after the tag
 * `@publicMembers` instead, so that a new member is internal unless somebody decides otherwise.
 */
import { createRequire } from 'node:module';

// An import would first search all of this large file for its exports.
export const ts = createRequire(import.meta.url)('typescript');

const commentOf = (node) => node.getSourceFile().text.slice(node.pos, node.getStart());

/** Returns the names after `@publicMembers` in the comment of a class, in their order; null if it has no such tag. */
export function publicMembersOf(node) {
  return /@publicMembers([^@/]*)/.exec(commentOf(node))?.[1].match(/\w+/g) ?? null;
}

export function isInternal(node) {
  // An interface with the name of a class adds its members to that class.
  if (ts.isInterfaceDeclaration(node))
    return node.parent.statements.some((each) => each.name?.text === node.name.text && publicMembersOf(each) !== null);
  const isParameter = ts.isParameter(node) && ts.isParameterPropertyDeclaration(node, node.parent);
  if (!isParameter && !ts.isClassElement(node) && !ts.isTypeElement(node)) return false;
  const listed = publicMembersOf(isParameter ? node.parent.parent : node.parent);
  if (listed === null) return commentOf(node).includes('@internal');
  return !listed.includes(node.name?.getText() ?? 'constructor');
}
