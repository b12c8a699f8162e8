-- From `roost setup`: only Rspamd can reach Redis, so it reports to the frontend, in a probe, whether Redis answers.

local lua_mime = require 'lua_mime'
local rspamd_tcp = require 'rspamd_tcp'
local roost = require 'roost'

local SOCKET = '/run/redis-roost/redis.sock'
local TIMEOUT_S = 2

roost.rule('ROOST_PROBE', 'check', function(task)
  if roost.way(task) == 'incoming' and roost.is_probe(task) then
    rspamd_tcp.request {
      task = task,
      host = SOCKET,
      data = 'PING\r\n',
      stop_pattern = '\n',
      timeout = TIMEOUT_S,
      callback = function(problem, reply)
        if not problem and tostring(reply):find('^%+PONG') then
          lua_mime.modify_headers(task, { add = { ['X-Roost-Probe-Redis'] = { value = 'ok', order = 0 } } })
        end
      end,
    }
  end
end)
