const VERSION_MIN = 26;

/** npm only warns of an older Node, on which a daemon might start and then fail in the middle of its work. */
export function refuseOldNode(): void {
  const { node } = process.versions;
  if (Number.parseInt(node, 10) >= VERSION_MIN) return;
  console.error(`This program needs Node ${VERSION_MIN} or later, but ${process.execPath} is Node ${node}.`);
  process.exit(1);
}
