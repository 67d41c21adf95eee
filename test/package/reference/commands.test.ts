import { test } from 'vitest';
import { commandsMarkdown } from './commands-page';
import { expectCurrent } from '../../generated';

test('the reference of commands is current', () => expectCurrent('docs/reference/commands.md', commandsMarkdown()));
