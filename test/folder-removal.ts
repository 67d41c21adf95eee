/** This hook is the first that a file registers, so it runs last, when the file's servers have stopped. */
import { afterAll } from 'vitest';
import { removeFolders } from './harness/folder';

afterAll(removeFolders);
