/**
 * Reads the start of a value.
 *
 * No command returns a part of an element, and one element may have hundreds of megabytes. So a script that only reads cuts
 * them in the data node, and little passes the proxy and the admin. The script takes one element at a time, and stops when
 * it has shown or read enough. It needs nothing that an older release or the Redis of an import lacks.
 */
import { escapedText } from '../../analysis';
import { CacheError, MIB } from '../../../base';
import { printable } from '../../../parts/documents';
import type { Client } from '../../../net';
import type { TypeName } from '../../../values';
import type { KeyFacts, ValueView } from './answers';

const ROWS_MAX = 100;
const CELL_BYTES_MAX = 512;
/** The limit for a string or a JSON document. */
const TEXT_BYTES_MAX = 16 * 1024;
const READ_BYTES_MAX = 4 * MIB;
/** The names of a JSON object can only be read all at once. */
const NAMES_MAX = 20_000;

/** A cell is returned with one byte more than is shown, which tells that it was cut. */
const PRELUDE = `
local key, cellMax, memory = KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2])
local rows, length, bytesRead, isCut = {}, false, 0, false
local function call(command, ...) return redis.call(command, key, ...) end
local function hasRoom()
  isCut = isCut or #rows >= ${ROWS_MAX} or bytesRead >= ${READ_BYTES_MAX}
  return not isCut
end
local function add(...)
  if not hasRoom() then return end
  local row = {}
  for i, cell in ipairs({...}) do
    bytesRead = bytesRead + #cell
    row[i] = cell:sub(1, cellMax + 1)
  end
  rows[#rows + 1] = row
end
local function measure(command)
  length = call(command)
  isCut = length > 0 and memory / length > ${READ_BYTES_MAX}
end
local function eachIndex(visit)
  for i = 0, length - 1 do
    if not hasRoom() then return end
    visit(i)
  end
end
local function scan(command, width)
  local cursor = '0'
  for step = 1, ${20 * ROWS_MAX} do
    if not hasRoom() then break end
    local page = call(command, cursor, 'COUNT', 1)
    for i = 1, #page[2], width do add(unpack(page[2], i, i + width - 1)) end
    cursor = page[1]
    if cursor == '0' then break end
  end
  isCut = #rows < length
end`;

/** It descends into a large document until the parts are small enough to be read. */
const JSON_SCRIPT = `
local text, parts = '', 0
local function write(path)
  local bytes = redis.call('JSON.DEBUG', 'MEMORY', key, path)[1]
  parts = parts + 1
  if not bytes or parts > ${ROWS_MAX} or #text > cellMax then return false end
  if bytes <= ${READ_BYTES_MAX} then
    text = text .. call('JSON.GET', path):sub(2, -2)
    return true
  end
  local elements, members = call('JSON.ARRLEN', path)[1], call('JSON.OBJLEN', path)[1]
  text = text .. (elements and '[' or members and '{' or '"')
  local names = members and members <= ${NAMES_MAX} and call('JSON.OBJKEYS', path)[1]
  for i = 1, elements or names and #names or 0 do
    local step = names and cjson.encode(names[i]):gsub('\\\\/', '/') or i - 1
    text = text .. (i > 1 and ',' or '') .. (names and step .. ':' or '')
    if not write(path .. '[' .. step .. ']') then break end
  end
  return false
end
local hasRun, isWhole = pcall(write, '$')
if text == '' then error(isWhole) end
add(text)
isCut = not (hasRun and isWhole)`;

interface Reader {
  readonly columns: readonly string[];
  readonly script: string;
  readonly cellBytesMax?: number;
  readonly textOf?: (bytes: Buffer, isCut: boolean) => string;
}

const READERS: Readonly<Record<string, Reader | undefined>> = {
  string: {
    columns: ['text'],
    script: `length = call('STRLEN') add(call('GETRANGE', 0, cellMax))`,
    cellBytesMax: TEXT_BYTES_MAX,
  },
  list: {
    columns: ['index', 'element'],
    script: `measure('LLEN') eachIndex(function(i) add(tostring(i), call('LINDEX', i)) end)`,
  },
  set: { columns: ['member'], script: `measure('SCARD') scan('SSCAN', 1)` },
  zset: {
    columns: ['member', 'score'],
    script: `measure('ZCARD') eachIndex(function(i) add(unpack(call('ZRANGE', i, i, 'WITHSCORES'))) end)`,
  },
  hash: { columns: ['field', 'value'], script: `measure('HLEN') scan('HSCAN', 2)` },
  stream: {
    columns: ['id', 'field', 'value'],
    script: `
      measure('XLEN')
      local before = '+'
      eachIndex(function()
        local id, cells = unpack(call('XREVRANGE', before, '-', 'COUNT', 1)[1])
        for i = 1, #cells, 2 do add(id, cells[i], cells[i + 1]) end
        before = '(' .. id
      end)`,
  },
  'MBbloom--': {
    columns: ['property', 'value'],
    script: `
      length = call('BF.CARD')
      local info = call('BF.INFO')
      for i = 1, #info, 2 do add(info[i].ok or info[i], tostring(info[i + 1] or 'none')) end`,
  },
  'ReJSON-RL': {
    columns: ['text'],
    script: JSON_SCRIPT,
    cellBytesMax: TEXT_BYTES_MAX,
    // JSON has escapes of its own, whose backslashes must not be doubled.
    textOf: (bytes, isCut) => printable(bytes.toString()) + (isCut ? '…' : ''),
  },
} satisfies Record<TypeName, Reader>;

const binaryText = (bytes: Buffer, isCut: boolean): string => escapedText(bytes.toString('latin1'), isCut);

/** A value that cannot be read is no error, because its key can still be shown and deleted. */
export async function readValue(client: Client, name: Buffer, { bytes, type }: KeyFacts): Promise<ValueView> {
  const reader = READERS[type];
  if (reader === undefined) return unread(`there is no view of the type ${type}`);
  const { cellBytesMax = CELL_BYTES_MAX, columns, script, textOf = binaryText } = reader;
  const words = [`${PRELUDE}\n${script}\nreturn {length, isCut and 1 or 0, rows}`, 1, name, cellBytesMax, bytes ?? 0];
  let [reply] = await client.pipeline([['EVAL_RO', ...words]]);
  // The source of an import may be older than Redis 7.
  if (reply instanceof CacheError && reply.message.includes('unknown command'))
    [reply] = await client.pipeline([['EVAL', ...words]]);
  if (reply instanceof CacheError) return unread(printable(reply.message));
  const [length, lacksRows, rows] = reply as [number | null, number, Buffer[][]];
  if (lacksRows === 1 && rows.length === 0)
    return { ...unread('its elements are so large that reading one would delay other clients'), length };
  const isLong = (cell: Buffer): boolean => cell.length > cellBytesMax;
  return {
    length,
    columns,
    rows: rows.map((row) => row.map((cell) => textOf(cell.subarray(0, cellBytesMax), isLong(cell)))),
    isCut: lacksRows === 1 || rows.flat().some(isLong),
    problem: null,
  };
}

function unread(problem: string): ValueView {
  return { length: null, columns: [], rows: [], isCut: true, problem };
}
