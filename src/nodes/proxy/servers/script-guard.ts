/**
 * The guard: Lua that a proxy puts before a script for Redis or Valkey, which cannot be told what a script may do (caller.ts).
 *
 * It hides the global `redis` behind a local one, which refuses denied commands, and keys that may be on another server.
 * A key is known to be here if the part of it that is hashed is that of a declared key. So the guard needs no slots, and its
 * text stays the same while they move. The server names the keys of each call (COMMAND GETKEYS), also those of modules.
 *
 * The guard is one line and leaves no block open. So the lines of the script keep their numbers, and no text can end its scope.
 * If commands are denied, it also hides all that leads to the global table.
 */
import { HASH, LF } from '../../../base';
import { NON_LOCAL_KEY } from '../../../parts/places';
import { plainRule } from '../../../slots';

export interface GuardRules {
  /** The names of commands and subcommands. */
  readonly denied: readonly string[];
  /** The names of commands that need other servers, whatever their arguments are. */
  readonly spanning: readonly string[];
  /** Which keys a script may use: any, those in the slot of a declared key, or only declared ones. */
  readonly keys: 'any' | 'slot' | 'declared';
  readonly slotRules: readonly string[];
}

/** `partOf` must agree with `SlotRules.slotOf`. In `rules`, each rule is a prefix, its last character, and whether it covers braces. */
const BODY = String.raw`
  local find, match, sub, upper, text = string.find, string.match, string.sub, string.upper, tostring
  local function partOf(key)
    if keys == 'declared' then return key end
    for i = 1, #rules, 3 do
      local length = #rules[i]
      if #key > length and sub(key, 1, length) == rules[i] then
        local last, brace = find(key, rules[i + 1], length + 1, true), find(key, '{', 1, true)
        if last and (not brace or (brace > last and rules[i + 2])) then return sub(key, 1, last) end
        break
      end
    end
    local tag = match(key, '^[^{]*{([^}]*)}')
    return tag ~= '' and tag or key
  end
  local own = {}
  for _, key in ipairs(KEYS) do own[partOf(key)] = true end
  local function word(value) return upper(match(text(value), '^%Z*')) end
  local function staysHere(pattern, literal)
    local prefix = match(text(pattern), literal)
    if prefix == text(pattern) then return own[partOf(prefix)] end
    return own[partOf(prefix .. 0)] and partOf(prefix .. 0) == partOf(prefix .. 1)
  end
  local function isLocal(name, ...)
    local count = select('#', ...)
    if spanning[name] or (name == 'COPY' and count > 4 and spanning.MOVE) then return false end
    if keys == 'any' or name == 'PUBLISH' then return true end
    if name == 'KEYS' or name == 'SCAN' then
      local words = {...}
      local pattern = name == 'KEYS' and words[2] or '*'
      for i = 3, count - 1, 2 do if word(words[i]) == 'MATCH' then pattern = words[i + 1] end end
      return staysHere(pattern, '^[^*?[\\]*')
    elseif name == 'SORT' or name == 'SORT_RO' then
      local words = {...}
      for i = 3, count - 1 do
        local hasPattern = (word(words[i]) == 'BY' or word(words[i]) == 'GET') and find(text(words[i + 1]), '*', 1, true)
        if hasPattern and not staysHere(words[i + 1], '^[^*]*') then return false end
      end
    end
    local found = count > 1 and real.pcall('COMMAND', 'GETKEYS', ...) or {}
    if found.err then return find(found.err, 'no key arguments', 1, true) or find(found.err, 'Invalid ', 1, true) or find(found.err, 'must be strings', 1, true) end
    for _, key in ipairs(found) do if not own[partOf(key)] then return false end end
    return true
  end
  local function refusalOf(first, ...)
    local name = word(first)
    if denied[name] or (next(denied) and denied[name .. ' ' .. word((...))]) then return 'ERR ' .. name .. ' is not allowed by this gateway' end
    if not isLocal(name, first, ...) then return '${NON_LOCAL_KEY}: ' .. name .. ' may need another server; declare its keys.' end
  end
  local guarded = {}
  for name, value in pairs(real) do guarded[name] = value end
  function guarded.call(...)
    local refusal = refusalOf(...)
    if refusal then return error(real.REDIS_VERSION and {err = refusal} or refusal) end
    return real.call(...)
  end
  function guarded.pcall(...)
    local refusal = refusalOf(...)
    if refusal then return {err = refusal} end
    return real.pcall(...)
  end
  return guarded, guarded
`.replaceAll(/\s+/g, ' ');

export function guardOf({ denied, keys, slotRules, spanning }: GuardRules): Buffer {
  const setOf = (names: readonly string[]): string => `{${names.map((name) => `['${name}']=1`).join()}}`;
  const rules = slotRules.flatMap((rule) => {
    const plain = plainRule(rule);
    return [JSON.stringify(plain.slice(0, -2)), JSON.stringify(plain.at(-1)), plain !== rule];
  });
  const hidden = denied.length > 0 ? ',_G,getfenv,setfenv,load,loadstring' : '';
  const values = `redis,${setOf(denied)},${setOf(spanning)},'${keys}',{${rules.join()}}`;
  return Buffer.from(`local redis,server${hidden}=(function(real,denied,spanning,keys,rules)${BODY}end)(${values});`);
}

/** Returns the script itself if it has the guard, as one has that is sent again. A shebang stays the first line. */
export function withGuard(script: Buffer, guard: Buffer): Buffer {
  const at = script[0] === HASH ? script.indexOf(LF) + 1 : 0;
  if (guard.equals(script.subarray(at, at + guard.length))) return script;
  return Buffer.concat([script.subarray(0, at), guard, script.subarray(at)]);
}
