/** `--at` reads times as people and programs write them, and refuses those that can name two moments. */
import { afterEach, expect, test, vi } from 'vitest';
import { cellText, timeText } from '../../src/parts/documents';
import { localTimeText, secondOf } from '../../src/programs/ctl/dump/moment';
import { logLine } from '../../src/programs/daemon/log';

/** This is a Saturday, at 18:00 in Berlin. */
const NOW_MS = Date.parse('2027-01-09T17:00:00.700Z');

afterEach(() => {
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

function read(text: string, zone = 'Europe/Berlin', nowMs = NOW_MS): string {
  vi.stubEnv('TZ', zone);
  return timeText(Math.round(secondOf(text, nowMs) * 1000)).replace('.000', '');
}

test.each(
  Object.entries({
    '2027-01-09T13:20:05Z': [
      '14:20:05',
      ' 2:20:05  PM ',
      '13:20:05 UTC',
      '13:20:05z',
      '14:20:05 UTC+1',
      'today at 14:20:05',
      '09 Jan 2027 14:20:05.000',
      '2027-01-09 13:20:05 UTC',
      '2027-01-09 14:20:05+01',
      '2027-01-09 14:20:05,000',
      '2027-01-09T08:20:05-05:00',
      '2027-01-09 18:50:05 +0530',
      '2027-01-09 14:20:05 +0100 CET',
      '2027-01-09T14:20:05+01:00[Europe/Berlin]',
      '2027-01-09T13:20:05Z[Asia/Tokyo]',
      '2027-01-09T22:20:05[Asia/Tokyo]',
      '2027-01-09 08:20:05 America/New_York',
      '20270109T132005Z',
      '2027/01/09 14:20:05',
      '9.1.2027, 14:20:05',
      'Sat Jan  9 14:20:05 CET 2027',
      'Sat Jan  9 01:20:05 PM UTC 2027',
      'Sat Jan  9 10:20:05 -03 2027',
      'Sat 09 Jan 2027 08:20:05 AM EST',
      'Sat 2027-01-09 14:20:05 CET',
      'Sat, 09 Jan 2027 14:20:05 +0100',
      'Sat, 09 Jan 2027 13:20:05 GMT',
      'Sat Jan 09 2027 14:20:05 GMT+0100 (Central European Standard Time)',
      'January 9th, 2027 at 2:20:05 p.m.',
      'Jan 09 14:20:05',
      '09/Jan/2027:13:20:05 +0000',
      '1799500805',
      '@1799500805',
      '1799500805000',
    ],
    '2027-01-09T13:20:05.250Z': ['14:20:05.25', '2027-01-09 14:20:05.250999+01', '1799500805.25', '1799500805250'],
    '2027-01-09T13:20:05.001Z': ['2027-01-09T13:20:05.001Z', '2027-01-09T13:20:05.000001Z'],
    '2027-01-09T13:00:00Z': ['14:00', '2pm', '2:00pm', '4h'],
    '2027-01-09T08:30:00Z': ['9:30', '09:30'],
    '2027-01-08T23:00:00Z': ['0:00', '12am'],
    '2027-01-08T11:00:00Z': ['yesterday 12:00', '12pm yesterday', 'yesterday noon', 'Friday 12:00'],
    '2026-12-31T22:59:00Z': ['Dec 31 23:59', '31/12/2026 23:59', '12/31/2026 11:59 PM'],
    '2026-10-25T00:30:00Z': ['2026-10-25 02:30 CEST', '2026-10-25 02:30+02'],
    '2026-10-25T01:30:00Z': ['2026-10-25 02:30 CET'],
    '2027-01-09T16:50:00Z': ['10m', '600s', '10 min ago', '10 Minutes', '-10m', 'now-10m', 'PT10M'],
    '2027-01-09T15:30:00Z': ['1h30m', '1.5h', '1H 30m', 'an hour and 30 minutes ago'],
    '2027-01-02T17:00:00Z': ['1w', '7 days ago'],
    '2027-01-09T17:00:00Z': ['now'],
  }).flatMap(([moment, texts]) => texts.map((text) => [text, moment])),
)('%s is %s', (text, moment) => expect(read(text)).toBe(moment));

test.each([
  '',
  'soon',
  '25:00',
  '24:00',
  '14:60',
  '14:20pm',
  '1h30',
  '+5m',
  '20270109',
  '2027-02-30 10:00',
  '1960-01-01 10:00',
  '09/01/27 10:00',
  'Fri Jan 9 14:20:05 2027',
  'Saturday 14:20',
  '14:20 XYZ',
  '14:20 UTC CET',
  '14:20 Mars/Olympus',
  '2027-01-09 14:20:05 01:00',
  '2027-01-09 14:20-15:00',
  '14:20 ago',
])('%j is refused', (text) => expect(() => read(text)).toThrow('--at needs a time'));

test.each([
  ['2026-10-25 02:30', 'came twice', ['2026-10-25T00:30:00Z', '2026-10-25T01:30:00Z']],
  ['2026-03-29 02:30', 'never came', ['2026-03-29T00:30:00Z', '2026-03-29T01:30:00Z']],
  ['6M', 'minutes or months', ['2027-01-09T16:54:00Z', '2026-07-13T17:00:00Z']],
  ['1 month ago', 'differ in length', ['2026-12-10T17:00:00Z']],
  ['10', 'no unit', ['2027-01-09T16:59:50Z', '2027-01-09T16:50:00Z', '2027-01-09T07:00:00Z', '2027-01-09T09:00:00Z']],
  ['01/02/2026 10:00', 'day or the month', ['2026-02-01T09:00:00Z', '2026-01-02T09:00:00Z']],
  ['2027-01-08 10:00 CST', 'several', ['2027-01-08T16:00:00Z', '2027-01-08T15:00:00Z', '2027-01-08T02:00:00Z']],
  ['2026-07-01 10:00 CET', 'several', ['2026-07-01T09:00:00Z', '2026-07-01T08:00:00Z']],
  ['2027-01-08T10:00+02:00[Europe/Berlin]', 'did not have', ['2027-01-08T08:00:00Z', '2027-01-08T09:00:00Z']],
  ['2027-01-08', 'no time of day', ['2027-01-07T23:00:00Z', '2027-01-08T23:00:00Z']],
  ['yesterday', 'no time of day', ['2027-01-07T23:00:00Z', '2027-01-08T23:00:00Z']],
  ['23:50', 'not come yet', ['2027-01-08T22:50:00Z']],
  ['2:20', 'after noon', ['2027-01-09T01:20:00Z', '2027-01-09T13:20:00Z']],
  ['04:20-05:00', 'span', ['2027-01-09T03:20:00Z', '2027-01-09T09:20:00Z']],
])('%s is refused with choices that work', (text, reason, moments) => {
  let message = '';
  try {
    read(text);
  } catch (error) {
    message = (error as Error).message;
  }
  expect(message).toContain(reason);
  const choices = message.split('. Write ')[1].split(' or ');
  expect(choices.map((choice) => read(choice.split(' ')[0]))).toEqual(moments);
});

test('today is the day in the zone of the time', () => {
  expect(read('23:20 UTC', 'Europe/Berlin', Date.parse('2027-01-09T23:30Z'))).toBe('2027-01-09T23:20:00Z');
  expect(read('01:00 JST')).toBe('2027-01-09T16:00:00Z');
});

test("an abbreviation with several meanings is this machine's, as `date` prints it", () => {
  expect(read('Fri Jan  8 10:00:00 CST 2027', 'America/Chicago')).toBe('2027-01-08T16:00:00Z');
  expect(read('Fri Jan  8 10:00:00 CST 2027', 'Asia/Shanghai')).toBe('2027-01-08T02:00:00Z');
});

test.each(['UTC', 'Europe/Berlin', 'America/St_Johns', 'Asia/Kathmandu', ':/etc/localtime', 'JST-9', '', 'nonsense'])(
  'each time that we print is read back with TZ=%s',
  (zone) => {
    const atMs = Date.parse('2026-07-01T22:20:05Z');
    vi.stubEnv('TZ', zone);
    vi.useFakeTimers({ now: atMs, toFake: ['Date'] });
    const ofLog = (['legacy', 'iso8601', 'milliseconds'] as const).map((format) => {
      const line = logLine({ loglevel: 'notice', 'log-format': 'json', 'log-timestamp-format': format }, 'notice', '');
      return (JSON.parse(line) as { timestamp: string }).timestamp;
    });
    for (const text of [...ofLog, cellText(atMs, 'time'), localTimeText(atMs / 1000) || timeText(atMs)])
      expect(secondOf(text, NOW_MS), text).toBe(atMs / 1000);
  },
);

test('the local time is shown only if it differs from UTC', () => {
  vi.stubEnv('TZ', 'UTC');
  expect(localTimeText(1799500805)).toBe('');
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(localTimeText(1799500805.001)).toBe('2027-01-09T14:20:05.001+01:00');
});
