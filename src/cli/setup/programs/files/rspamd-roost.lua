-- From `roost setup`: the module `roost`, which the rules in /etc/rspamd/roost.d share.
-- A rule that fails, or a lookup without an answer, defers the message, so that nothing passes unchecked.

local lua_auth_results = require 'lua_auth_results'
local rspamd_logger = require 'rspamd_logger'
local rspamd_tcp = require 'rspamd_tcp'
local rspamd_util = require 'rspamd_util'

local roost = { public_name = '@PUBLIC_NAME@' }

local MAP_HOST, MAP_PORT = ('@SOCKETMAP@'):match('^(.*):(%d+)$')
local MAP_TIMEOUT_S = 10
local MAX_DOMAIN_LABELS = 6 -- of the parent domains that are looked up
local MAX_DOMAIN_LENGTH = 253
local PROBE_LOCAL_PART = '^roost%-probe=' .. ('%x'):rep(32) .. '$'
local DEFER_PRIORITY, REFUSE_PRIORITY = 2, 3
local WAYS = { ['roost-submission'] = 'submission', ['roost-site'] = 'site', ['roost-lists'] = 'lists' }
local STAGES = {
  rewrite = { type = 'prefilter', priority = 10 },
  first = { type = 'prefilter', priority = 9 },
  check = { type = 'normal' },
  verdict = { type = 'postfilter', priority = 20 },
  last = { type = 'postfilter', priority = 21 },
  final = { type = 'postfilter', priority = 22 },
}

-- Answers with 554 and TEXT, which is one line of ASCII.
function roost.refuse(task, text)
  task:set_pre_result { action = 'reject', message = text, module = 'roost', priority = REFUSE_PRIORITY }
end

-- Answers with 451 and TEXT, unless the message is also refused.
function roost.defer(task, text)
  task:set_pre_result { action = 'soft reject', message = text, module = 'roost', priority = DEFER_PRIORITY }
end

local function call_or_defer(task, callback, argument)
  local ok, problem = xpcall(function() callback(argument) end, debug.traceback)
  if not ok then
    rspamd_logger.errx(task, 'a rule of Roost has failed: %s', problem)
    roost.defer(task, 'The mail filter has failed; try again later')
  end
end

-- Has CALLBACK(task) run for every message, also for one that another rule has already decided on.
-- STAGE is one of STAGES. In the stage 'check', the rule waits for the symbols in the list AFTER.
function roost.rule(symbol, stage, callback, after)
  rspamd_config:register_symbol {
    name = symbol,
    type = STAGES[stage].type,
    priority = STAGES[stage].priority,
    flags = 'empty,nostat,explicit_disable,ignore_passthrough',
    callback = function(task) call_or_defer(task, callback, task) end,
  }
  for _, other in ipairs(after or {}) do
    rspamd_config:register_dependency(symbol, other)
  end
end

-- Looks KEY up in a map of this host's frontend, and calls CALLBACK with the value, or with nil if there is none.
-- After any failure the message is deferred instead. OPTIONS may have the path of a UNIX `socket` to ask, a `timeout`
-- in seconds, and a function `on_failure` that is called in place of the deferral.
function roost.lookup(task, map, key, callback, options)
  options = options or {}
  local request, received = map .. ' ' .. key, ''
  local has_failed = false

  local function fail(problem)
    if has_failed then
      return
    end
    has_failed = true
    rspamd_logger.errx(task, 'the lookup in the map %s has failed: %s', map, problem)
    if options.on_failure then
      return call_or_defer(task, options.on_failure)
    end
    roost.defer(task, 'The mail system cannot look up its settings now; try again later')
  end

  local function on_input(problem, data, connection)
    if problem then
      return fail(problem)
    end
    received = received .. tostring(data)
    local length, rest = received:match('^(%d+):(.*)$')
    if not length or #rest <= tonumber(length) then
      return connection:add_read(on_input)
    end
    local status, value = rest:sub(1, tonumber(length)):match('^(%u+) ?(.*)$')
    if status ~= 'OK' and status ~= 'NOTFOUND' then
      return fail(value)
    end
    call_or_defer(task, callback, status == 'OK' and value or nil)
  end

  if not rspamd_tcp.request {
    task = task,
    host = options.socket or MAP_HOST,
    port = not options.socket and tonumber(MAP_PORT) or nil,
    data = #request .. ':' .. request .. ',',
    timeout = options.timeout or MAP_TIMEOUT_S,
    callback = on_input,
  } then
    fail('cannot connect')
  end
end

-- Calls CALLBACK after at most SECONDS. Rspamd 3.4 has no timers for a task, so this waits on an idle connection.
function roost.pause(task, seconds, callback)
  local is_over = false
  local function on_end()
    if not is_over then
      is_over = true
      call_or_defer(task, callback)
    end
  end
  if not rspamd_tcp.request { task = task, host = MAP_HOST, port = tonumber(MAP_PORT), timeout = seconds, callback = on_end } then
    on_end()
  end
end

function roost.registered_domain(name)
  return rspamd_util.get_tld(((name or ''):lower():gsub('%.+$', '')))
end

-- Refuses the message unless it has a valid signature from the registered DOMAIN. This needs the stage 'last'.
function roost.require_signature(task, domain)
  local is_unknown = false
  for _, signature in ipairs(task:get_dkim_results()) do
    if roost.registered_domain(signature.domain) == domain then
      if signature.result == 'allow' then
        return
      end
      is_unknown = is_unknown or signature.result == 'tempfail'
    end
  end
  if is_unknown then
    roost.defer(task, 'The DNS lookup for DKIM has failed; try again later')
  else
    roost.refuse(task, "The message is not forwarded, because it names an author of this site but lacks the site's signature")
  end
end

-- Calls CALLBACK if DOMAIN, or a domain above it, is one of the site's.
function roost.if_own_domain(task, domain, callback)
  local registered = rspamd_util.get_tld(domain)
  while #domain >= #registered do
    if domain ~= '' and #domain <= MAX_DOMAIN_LENGTH and select(2, domain:gsub('%.', '')) < MAX_DOMAIN_LABELS then
      roost.lookup(task, 'domains', domain, function(value)
        if value then
          callback()
        end
      end)
    end
    domain = domain:match('^[^.]*%.(.+)$')
    if not domain then
      return
    end
  end
end

-- The table with the sender's `addr`, which is empty if the envelope has none.
function roost.envelope_sender(task)
  return (task:get_from { 'smtp', 'orig' } or {})[1] or { addr = '' }
end

local function daemon_name(task)
  return tostring(task:get_request_header('MTA-Name') or '')
end

local function is_from_loopback(task)
  local ip = task:get_from_ip()
  local text = ip and ip:is_valid() and ip:to_string() or ''
  return text == '::1' or text:find('^127%.') ~= nil
end

-- The identity of the device that has logged in, or nil.
function roost.device_login(task)
  return WAYS[daemon_name(task)] == 'submission' and (task:get_user() or ''):match('^device:.*') or nil
end

-- Postfix adds X-Roost-Device for a device at port 25. A stranger can write that field too, so signing.lua refuses such a
-- message unless the frontend confirms the device. For the sendmail command, Postfix reports loopback and the port 0.
local function find_way(task)
  local way = WAYS[daemon_name(task)]
  if way then
    return roost.device_login(task) and 'device' or way
  elseif is_from_loopback(task) and task:get_from_ip():get_port() == 0 then
    return 'local'
  end
  return task:has_header('X-Roost-Device') and 'device' or 'incoming'
end

-- How the message has entered Postfix: 'submission' from a user, 'device' from a device with or without a login, 'site'
-- from a backend, 'local' by the sendmail command, 'lists' from a list manager, or 'incoming'. It is the same in all stages.
function roost.way(task)
  if not task:cache_get('roost_way') then
    task:cache_set('roost_way', find_way(task))
  end
  return task:cache_get('roost_way')
end

-- Postfix accepts such a recipient only while the frontend waits for it. A catch-all may accept similar ones.
function roost.is_probe(task)
  local recipients = task:get_recipients('smtp') or {}
  return #recipients == 1 and recipients[1].user:find(PROBE_LOCAL_PART) ~= nil and is_from_loopback(task)
end

-- Whether the filter removes the fields with NAME, which is in lower case.
-- X-Roost-Redirected-By stays, because it ends forwarding loops that pass through other sites.
-- Spam that the operator's script redirects stays marked.
function roost.is_result_field(task, name)
  if name == 'x-spam-flag' then
    return roost.way(task) ~= 'site' or not task:has_header('X-Roost-Redirected-By')
  end
  if name:find('^x%-roost%-') then
    return name ~= 'x-roost-redirected-by' and not (name == 'x-roost-probe' and roost.is_probe(task))
  end
  return name == 'authentication-results' or name == 'received-spf' or name:find('^x%-spam') or name:find('^x%-rspamd')
end

-- Whether the message goes to Junk. This is known from the stage 'last' on.
function roost.is_spam(task)
  return task:cache_get('roost_is_spam') == true
end

-- Whether LIST, a value of the map `senders`, names USER. Either may be nil.
function roost.list_has(list, user)
  return list ~= nil and user ~= nil and (',' .. list:lower() .. ','):find(',' .. user:lower() .. ',', 1, true) ~= nil
end

-- Calls CALLBACK with whether the user who redirects may send as ADDRESS.
function roost.with_ownership(task, address, callback)
  roost.lookup(task, 'senders', task:get_header_full('X-Roost-Redirected-By')[1].value, function(users)
    roost.lookup(task, 'senders', address, function(owners)
      callback(roost.list_has(owners, users and users:match('^[^,]*')))
    end)
  end)
end

local generate_results = lua_auth_results.gen_auth_results

-- The value of an Authentication-Results field, not folded. Rspamd would use the daemon name as the site's name.
function roost.authentication_results(task)
  local results = generate_results(task)
  return (results:gsub('roost%-%l+([;:] )', function(after) return roost.public_name .. after end))
end

-- The module arc puts the same value into its seal.
lua_auth_results.gen_auth_results = roost.authentication_results

return roost
