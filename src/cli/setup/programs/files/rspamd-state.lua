-- From `roost setup`: GET /plugins/roost/state at the controller reports which servers have trained this filter.
-- That is stored in Redis with the training itself, so that neither can be lost without the other.

local rspamd_tcp = require 'rspamd_tcp'
local rspamd_util = require 'rspamd_util'

local SOCKET = '/run/redis-roost/redis.sock'
local TIMEOUT_S = 2

-- A filter that already works when it is first seen needs no training. One whose frontend has a new token has missed
-- lessons. The id also changes when Redis restarts, because it may have lost a part of a training in progress.
local SCRIPT = [[
  local token, new_id, trained_id, server = unpack(ARGV)
  local function works(kind)
    return tonumber(redis.call('HGET', 'RS', 'learns_' .. kind) or 0) >= 20
  end
  local known_token = redis.call('HGET', 'roost', 'token')
  if known_token ~= token then
    local origin = not known_token and works('spam') and works('ham') and 'kept' or 'new'
    redis.call('HSET', 'roost', 'token', token, 'id', new_id, 'origin', origin, 'servers', '')
  end
  local id, origin, servers = unpack(redis.call('HMGET', 'roost', 'id', 'origin', 'servers'))
  id = id .. redis.call('INFO', 'server'):match('run_id:(%x%x%x%x%x%x%x%x)')
  if trained_id == id and not (servers .. ' '):find(' ' .. server .. ' ', 1, true) then
    servers = servers .. ' ' .. server
    redis.call('HSET', 'roost', 'servers', servers)
  end
  return redis.status_reply(id .. ' ' .. origin .. servers)
]]

local function redis_command(...)
  local parts = { '*' .. select('#', ...) }
  for _, word in ipairs { ... } do
    parts[#parts + 1] = '$' .. #word .. '\r\n' .. word
  end
  return table.concat(parts, '\r\n') .. '\r\n'
end

-- The parameter `token` is a digest of the frontend's token. With `id` and `server`, that server has finished.
local function report_state(task, connection, parameters)
  if not parameters.token then
    return connection:send_error(400, 'The parameter token is missing')
  end
  local has_answered = false
  local function answer(problem, reply)
    if has_answered then
      return
    end
    has_answered = true
    local state = not problem and tostring(reply):match('^%+([^\r]*)')
    if state then
      connection:send_ucl { state = state, applies_rules = true }
    else
      connection:send_error(503, 'Redis has failed: ' .. tostring(problem or reply))
    end
  end
  if not rspamd_tcp.request {
    task = task,
    host = SOCKET,
    data = redis_command('EVAL', SCRIPT, '0', parameters.token, rspamd_util.random_hex(16), parameters.id or '', parameters.server or ''),
    stop_pattern = '\n',
    timeout = TIMEOUT_S,
    callback = answer,
  } then
    answer('cannot connect')
  end
end

rspamd_plugins.roost = { webui = { state = { handler = report_state, enable = true, need_task = false } } } -- luacheck: ignore 122
