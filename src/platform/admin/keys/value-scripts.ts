/**
 * The scripts that read a part of a value. They only read, and need nothing that an older release or the Redis of an import lacks.
 *
 * No command returns a part of an element, and one element may have hundreds of megabytes. So a script searches and cuts them in
 * the data node, and little passes the proxy and the admin. Each call does so little that other clients do not notice it.
 *
 * A script returns `{length, rows, position, skip}`. The walk goes on at that position of the type, after `skip` more rows; at its
 * end there is no position. A cell is a string, or `{start, size, position, skip, fingerprint}` if it was cut. A text is one such
 * cell from `offset` on, with one byte more than is wanted, which tells whether it goes on.
 */
import { MIB } from '../../../base';
import type { TypeName } from '../../../values';

export const CELL_BYTES_MAX = 512;
const READ_BYTES_MAX = 4 * MIB;
const ELEMENTS_MAX = 2000;
const PARTS_MAX = 100;
/** The names of a JSON object can only be read all at once. */
const NAMES_MAX = 20_000;

const PRELUDE = `
local key, filter, position, wanted = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local skip, offset, rowsMax, textMax, memory = unpack(cjson.decode(ARGV[4]))
local function call(command, ...) return redis.call(command, key, ...) end
local function piece(text) return {#text, {{text:sub(offset + 1, offset + textMax + 1)}}} end`;

/**
 * `step` returns the cells of about `count` elements, and the next position. The count grows only while the elements are small.
 * A cut cell is found again by its fingerprint, so another element that has taken its place is never shown for it.
 */
const WALK = `
local rows, count, seen, bytesRead = {}, 1, 0, 0
if position == '' then position = first end
if length > 0 and memory / length > ${READ_BYTES_MAX} then return {length, rows, position, 0} end
while position and seen < ${ELEMENTS_MAX} and bytesRead < ${READ_BYTES_MAX} do
  local cells, following = step(count)
  local before = bytesRead
  for index = skip, #cells / width - 1 do
    if #rows >= rowsMax or bytesRead >= ${READ_BYTES_MAX} then return {length, rows, position, index} end
    local row, isMatch = {unpack(cells, index * width + 1, index * width + width)}, false
    for i, cell in ipairs(row) do
      if type(cell) == 'string' then
        bytesRead = bytesRead + #cell
        isMatch = isMatch or cell:find(filter, 1, true)
        if #cell > ${CELL_BYTES_MAX} then
          local name = i > 1 and type(row[i - 1]) == 'string' and row[i - 1] or ''
          local fingerprint = redis.sha1hex(name .. #cell .. cell:sub(1, 4096) .. cell:sub(-4096)):sub(1, 12)
          if fingerprint == wanted then return piece(cell) end
          row[i] = {cell:sub(1, ${CELL_BYTES_MAX + 1}), #cell, position, index, fingerprint}
        end
      end
    end
    if isMatch and wanted == '' then rows[#rows + 1] = row end
  end
  seen, skip, position = seen + count, math.max(0, skip - #cells / width), following
  count = bytesRead - before > 65536 and 1 or math.min(2 * count, 128)
end
return {length, rows, position, skip}`;

/** For the start of a large document, it descends until the parts are small enough to be read. */
const JSON_SCRIPT = `
if memory <= ${READ_BYTES_MAX} then return piece(call('JSON.GET', '$'):sub(2, -2)) end
local text, parts = '', 0
local function write(path)
  local bytes = redis.call('JSON.DEBUG', 'MEMORY', key, path)[1]
  parts = parts + 1
  if not bytes or parts > ${PARTS_MAX} or #text > textMax then return false end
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
return {false, {{text:sub(1, textMax + 1)}}, not (hasRun and isWhole) and '0'}`;

export interface Reader {
  /** Null for a type that is one text. */
  readonly columns: readonly string[] | null;
  readonly script: string;
}

const text = (script: string): Reader => ({ columns: null, script: `${PRELUDE}\n${script}` });

const table = (columns: string[], measure: string, step: string, first = '0'): Reader => ({
  columns,
  script: `${PRELUDE}
    local width, length, first = ${columns.length}, call('${measure}'), '${first}'
    local function after(count) return position + count < length and tostring(position + count) end
    local function step(count) ${step} end ${WALK}`,
});

const scan = (command: string): string =>
  `local page = call('${command}', position, 'COUNT', count) return page[2], page[1] ~= '0' and page[1]`;

export const READERS: Readonly<Record<string, Reader | undefined>> = {
  string: text(`return {call('STRLEN'), {{call('GETRANGE', offset, offset + textMax)}}}`),
  'ReJSON-RL': text(JSON_SCRIPT),
  set: table(['member'], 'SCARD', scan('SSCAN')),
  hash: table(['field', 'value'], 'HLEN', scan('HSCAN')),
  zset: table(
    ['member', 'score'],
    'ZCARD',
    `return call('ZRANGE', position, position + count - 1, 'WITHSCORES'), after(count)`,
  ),
  list: table(
    ['index', 'element'],
    'LLEN',
    `local cells = {}
    for i, element in ipairs(call('LRANGE', position, position + count - 1)) do
      cells[2 * i - 1], cells[2 * i] = position + i - 1, element
    end
    return cells, after(count)`,
  ),
  stream: table(
    ['id', 'field', 'value'],
    'XLEN',
    `local cells, entries = {}, call('XREVRANGE', position, '-', 'COUNT', count)
    for _, entry in ipairs(entries) do
      for i = 1, #entry[2], 2 do
        for _, cell in ipairs({entry[1], entry[2][i], entry[2][i + 1]}) do cells[#cells + 1] = cell end
      end
    end
    return cells, #entries == count and '(' .. entries[count][1]`,
    '+',
  ),
  'MBbloom--': table(
    ['property', 'value'],
    'BF.CARD',
    `local cells, info = {}, call('BF.INFO')
    for i = 1, #info, 2 do cells[i], cells[i + 1] = info[i].ok or info[i], tostring(info[i + 1] or 'none') end
    return cells, false`,
  ),
} satisfies Record<TypeName, Reader>;
