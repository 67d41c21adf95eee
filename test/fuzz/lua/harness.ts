/**
 * The Lua that runs a random program and describes what it did. The same text runs in all engines.
 *
 * It hides the listed differences (docs/reference/compatibility.md): keys are sorted, NaN has no sign, and addresses are not shown.
 */
export const HARNESS = String.raw`
local function show(value, depth)
  local kind = type(value)
  if kind == 'number' then return value ~= value and 'nan' or string.format('%.17g', value) end
  if kind == 'string' then return '"' .. value .. '"' end
  if kind == 'boolean' then return tostring(value) end
  if kind ~= 'table' or depth > 3 then return kind end
  local fields = {}
  for key, inner in next, value do fields[#fields + 1] = show(key, depth + 1) .. '=' .. show(inner, depth + 1) end
  table.sort(fields)
  return '{' .. table.concat(fields, ',') .. '}'
end

local function observe(source)
  local main, message = loadstring(source, '=p')
  if not main then return message end
  if source:sub(1, 9) == '--compile' then return 'compiled' end
  local seen, fuel = {}, 40
  local function out(...)
    for i = 1, select('#', ...) do seen[#seen + 1] = show((select(i, ...)), 0) end
    seen[#seen + 1] = ';'
    return ...
  end
  local function tick()
    fuel = fuel - 1
    if fuel < 0 then error('no fuel', 0) end
  end
  local function short(text)
    return type(text) == 'string' and text:gsub('%-+nan', 'nan'):sub(1, 20) or text
  end
  out(pcall(main, out, tick, short))
  return table.concat(seen, ' ')
end
`;
