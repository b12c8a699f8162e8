-- From `roost setup`: with the setting virus_scanner, has ClamAV scan each message, and puts the name of a virus into
-- `roost_virus`. incoming.lua refuses such mail. A message is deferred unless ClamAV has given a result.
-- Rspamd's module antivirus is not used, because it lets a message pass after an unexpected reply.

local lua_mime = require 'lua_mime'
local rspamd_logger = require 'rspamd_logger'
local rspamd_tcp = require 'rspamd_tcp'
local rspamd_util = require 'rspamd_util'
local roost = require 'roost'

local SCANNER = '@VIRUS_SCANNER@'
local SOCKET = '@CLAMAV_SOCKET@'
local TIMEOUT_S = 25 -- above ClamAV's MaxScanTime, and below the time that Rspamd has for a message
local MAX_NAME_LENGTH = 100
local INNOCENT_LIMITS = { MaxFileSize = true, MaxScanSize = true, MaxFiles = true, MaxScanTime = true }
-- ClamAV decodes a message only if it knows the first field, which the sender must not choose.
local FIRST_FIELD = 'Received: by localhost\r\n'

if SCANNER ~= 'clamav' then
  return
end

local function defer(task, problem)
  rspamd_logger.errx(task, 'ClamAV has not scanned the message: %s', problem)
  roost.defer(task, 'The virus scanner ClamAV does not work now; try again later')
end

-- Sends the strings in DATA, and calls CALLBACK with the reply. It returns whether that was a result.
local function ask(task, data, callback)
  local has_ended = false
  local function on_reply(problem, reply)
    if has_ended then
      return
    end
    has_ended = true
    if problem then
      return defer(task, problem)
    end
    local text = tostring(reply):match('^[^\n]*')
    local ok, is_result = pcall(callback, text)
    if not ok or not is_result then
      defer(task, ok and text or is_result)
    end
  end
  if not rspamd_tcp.request { task = task, host = SOCKET, data = data, stop_pattern = '\n', timeout = TIMEOUT_S, callback = on_reply } then
    on_reply('cannot connect')
  end
end

-- Some findings are no viruses, and ClamAV reports them only if it has found nothing else. It takes the links of many
-- genuine newsletters for phishing. Innocent archives can exceed its limits on size, files and time. The other limits
-- count as a virus, because a deep nesting or a flood of fields would otherwise hide any attachment.
local function note_finding(task, name)
  local limit = name:match('^Heuristics%.Limits%.Exceeded%.(.*)')
  if INNOCENT_LIMITS[limit] then
    rspamd_logger.warnx(task, 'ClamAV has scanned only a part of the message, because of its limit %s', limit)
    task:insert_result('ROOST_PARTLY_SCANNED', 0, limit)
  elseif not name:find('^Heuristics%.Encrypted') and not name:find('^Heuristics%.Phishing%.Email') then
    task:cache_set('roost_virus', name)
  end
end

local function note_result(task, reply)
  local name = reply:match('^stream: (.+) FOUND$')
  if name then
    note_finding(task, (name:sub(1, MAX_NAME_LENGTH):gsub('[^A-Za-z0-9._-]', '_')))
  elseif reply ~= 'stream: OK' then
    return false
  end
  if roost.way(task) == 'incoming' and roost.is_probe(task) then
    lua_mime.modify_headers(task, { add = { ['X-Roost-Probe-Scan'] = { value = 'ok', order = 0 } } })
  end
  return true
end

local function scan(task)
  local message = task:get_content()
  local start = 'nINSTREAM\n' .. rspamd_util.pack('>I4', #FIRST_FIELD + #message) .. FIRST_FIELD
  ask(task, { start, message, rspamd_util.pack('>I4', 0) }, function(reply) return note_result(task, reply) end)
end

-- Users cannot write these fields in the mail that backends send. An alert may be about ClamAV itself.
-- A redirect was scanned when it arrived, unless the user may have uploaded the message.
local function is_exempt(task)
  if roost.way(task) ~= 'site' then
    return roost.way(task) == 'local'
  end
  if task:has_header('X-Roost-Redirected-By') then
    return not task:has_header('X-Roost-Imap-Event')
  end
  return task:has_header('X-Roost-Alert')
end

-- The rule has the name of the only symbol that it sets.
roost.rule('ROOST_PARTLY_SCANNED', 'check', function(task)
  if is_exempt(task) then
    return
  end
  -- Without its daily signatures, ClamAV reports no version of them, and finds all mail clean.
  ask(task, 'nVERSION\n', function(version)
    if not version:find('^ClamAV [^/]+/%d+/') then
      return false
    end
    scan(task)
    return true
  end)
end)
