-- From `roost setup`: the module `roost-footer`, which finds the footer that a message needs, and adds it to its text.
-- Rspamd's add_text_footer is not used, because it changes signed parts and attached messages, and guesses charsets.
-- Entities are those of roost-folding, and their lines end with LF. Decoded text has CRLF.

local folding = require 'roost-folding'
local roost = require 'roost'
local rspamd_util = require 'rspamd_util'

local footer = {}

local MAX_FROM_BYTES = 4096
local MAX_DEPTH = 8
local MAX_TEXT_BYTES = 2 * 1024 * 1024 -- encoding it takes about a second of the time that a message may take
local CONTAINERS = { ['multipart/alternative'] = true, ['multipart/mixed'] = true, ['multipart/related'] = true }
local LATIN1_CHARSETS = { ['iso-8859-1'] = true, ['windows-1252'] = true }
-- The beginnings of the names of the charsets in which a line of ASCII keeps its meaning.
local ASCII_CHARSETS = { 'us-ascii', 'utf-8', 'iso-8859-', 'windows-125', 'koi8-', 'gb', 'big5', 'euc-', 'ks_c_', 'iso-2022-jp' }

local field_value = folding.field_value

-- Choosing the messages.

-- Backends mark all that they generate. A shop's invoice may be 'auto-generated' too, and needs the footer.
local function is_automatic(task)
  local keyword = (task:get_header('Auto-Submitted') or 'no'):lower():match('[%a-]*')
  if roost.way(task) == 'site' then
    return keyword ~= 'no'
  end
  return keyword == 'auto-replied'
end

local function with_outside_recipient(task, callback)
  local domains = {}
  for _, recipient in ipairs(task:get_recipients { 'smtp', 'orig' } or {}) do
    domains[(recipient.domain or ''):lower():gsub('%.$', '')] = true
  end
  domains[''] = nil
  local function check(domain)
    if not domain then
      return callback(false)
    end
    roost.lookup(task, 'domains', domain, function(is_own)
      if not is_own then
        return callback(true)
      end
      check(next(domains, domain))
    end)
  end
  check(next(domains))
end

-- Calls CALLBACK with the footer for a user's or a device's own message, or with nil. A device may omit From.
function footer.find(task, callback)
  local sender = roost.envelope_sender(task).addr
  local from = task:get_header_raw('From') or sender
  if sender == '' or task:has_header('Resent-From') or is_automatic(task) or #from > MAX_FROM_BYTES then
    return callback(nil)
  end
  roost.lookup(task, 'footer', from, function(text)
    if not text then
      return callback(nil)
    end
    with_outside_recipient(task, function(has_one) callback(has_one and text or nil) end)
  end)
end

-- Changing a text part.

local function content_type(entity)
  return field_value(entity, 'content-type') or 'text/plain'
end

local function parameter(entity, name)
  return content_type(entity):lower():match(';%s*' .. name .. '%s*=%s*"?([^%s";(]*)')
end

local function is_ascii(text)
  return not text:find('[^\t\r\n -~]')
end

local function extends_ascii(charset)
  for _, start in ipairs(ASCII_CHARSETS) do
    if charset:sub(1, #start) == start then
      return true
    end
  end
  return false
end

-- Nil if the encoding is unknown, or the base64 is malformed.
local function decode_body(entity)
  local encoding = folding.encoding_of(entity)
  if encoding == 'base64' then
    local digits = entity.body:gsub('%s', '')
    local text = tostring(rspamd_util.decode_base64(digits) or '')
    return tostring(rspamd_util.encode_base64(text, 0) or '') == digits and text or nil
  elseif encoding == 'quoted-printable' then
    local text = entity.body:gsub('=$', ''):gsub('=[ \t]*\n', ''):gsub('\n', '\r\n')
    return (text:gsub('=(%x%x)', function(digits) return string.char(tonumber(digits, 16)) end))
  end
  return folding.IDENTITY[encoding] and entity.body:gsub('\n', '\r\n') or nil
end

-- TEXT ends with CRLF. Quoted-printable has no long lines, and none that could be mistaken for a boundary.
local function set_text(entity, text)
  entity.body = text:gsub('(.-)\r\n', function(line) return folding.encode_quoted(line) .. '\n' end)
  folding.set_field(entity, 'Content-Transfer-Encoding', 'quoted-printable')
end

local function end_line(text)
  return text:sub(-2) == '\r\n' and text or text .. '\r\n'
end

local function code_point(character)
  local number = character:byte() % 2 ^ (7 - #character)
  for i = 2, #character do
    number = number * 64 + character:byte(i) % 64
  end
  return number
end

-- Character references make the notice independent of the charset.
local function add_to_html(entity, html, notice)
  local escaped = notice:gsub('[&<>]', { ['&'] = '&amp;', ['<'] = '&lt;', ['>'] = '&gt;' }):gsub('\n', '<br>\r\n')
  escaped = escaped:gsub('[\194-\244][\128-\191]+', function(character) return ('&#%d;'):format(code_point(character)) end)
  local lower = html:lower()
  local at = lower:match('^.*()</body[%s>]') or lower:match('^.*()</html[%s>]') or #html + 1
  set_text(entity, end_line(html:sub(1, at - 1) .. '\r\n<p>' .. escaped .. '</p>\r\n' .. html:sub(at)))
end

-- The entity becomes a multipart with its unchanged text, and LINES in UTF-8.
local function add_as_part(entity, lines)
  local boundary, encoding = '=_' .. rspamd_util.random_hex(24), folding.encoding_of(entity)
  local original, added = { fields = {}, changed = {}, body = entity.body }, { fields = {}, changed = {} }
  folding.set_field(original, 'Content-Type', content_type(entity))
  folding.set_field(original, 'Content-Transfer-Encoding', encoding ~= '' and encoding or '8bit')
  folding.set_field(added, 'Content-Type', 'text/plain; charset=utf-8')
  folding.set_field(added, 'Content-Disposition', 'inline')
  set_text(added, lines)
  local delimiter = '--' .. boundary
  entity.body = table.concat({ delimiter, folding.write_entity(original), delimiter, folding.write_entity(added), delimiter .. '--\n' }, '\n')
  folding.set_field(entity, 'Content-Type', 'multipart/mixed; boundary="' .. boundary .. '"')
  folding.set_field(entity, 'Content-Transfer-Encoding', original.body:find('[\128-\255]') and '8bit' or '7bit')
end

local function add_to_plain(entity, text, charset, notice)
  local lines = '\r\n' .. notice:gsub('\n', '\r\n') .. '\r\n'
  local is_flowed = parameter(entity, 'format') == 'flowed'
  if is_flowed then
    lines = lines:gsub(' +\r', '\r'):gsub('\n([ >])', '\n %1') -- RFC 3676 4.2 and 4.4
  end
  if charset == 'utf-8' or is_ascii(lines) then
    set_text(entity, end_line(text) .. lines)
  elseif LATIN1_CHARSETS[charset] and not lines:find('[\196-\244]') then
    set_text(entity, end_line(text) .. lines:gsub('[\194\195].', function(character) return string.char(code_point(character)) end))
  elseif is_ascii(text) then
    local flowing = is_flowed and '; format=flowed; delsp=' .. (parameter(entity, 'delsp') == 'yes' and 'yes' or 'no') or ''
    folding.set_field(entity, 'Content-Type', 'text/plain; charset=utf-8' .. flowing)
    set_text(entity, end_line(text) .. lines)
  else
    add_as_part(entity, lines)
  end
end

-- Walking the parts. A `job` has the `notice`, the media types that are `done`, and whether the message `must_stay`.
-- These functions return whether they have changed the entity.

local function add_to_text(entity, media_type, job)
  local charset = parameter(entity, 'charset') or 'us-ascii'
  local text = #entity.body <= MAX_TEXT_BYTES and extends_ascii(charset) and decode_body(entity)
  if not text or text:find('\0', 1, true) or text:find('-----BEGIN PGP ', 1, true) then
    job.must_stay = true
    return false
  end
  if media_type == 'text/html' then
    add_to_html(entity, text, job.notice)
  else
    add_to_plain(entity, text, charset, job.notice)
  end
  job.done[media_type] = true
  return true
end

local function is_attachment(entity)
  local disposition = (field_value(entity, 'content-disposition') or ''):lower()
  return disposition:find('^attachment') or disposition:find(';%s*filename') or content_type(entity):lower():find(';%s*name[%s*=]')
end

local function media_type_of(entity)
  return content_type(entity):lower():match('^[%w.+_-]+/[%w.+_-]+') or ''
end

local function is_protected(entity)
  local media_type = media_type_of(entity)
  if media_type == 'text/calendar' then
    return parameter(entity, 'method') ~= nil
  end
  return folding.PROTECTED_TYPES[media_type] or field_value(entity, 'dkim-signature') or field_value(entity, 'content-md5')
end

local add_to_entity

-- All alternatives get the notice. Other containers have one text, and whatever follows it is attached.
local function add_to_parts(entity, job, depth)
  local boundary, has_changed = folding.boundary_of(content_type(entity)), false
  local are_alternatives = media_type_of(entity) == 'multipart/alternative'
  if not boundary or depth == MAX_DEPTH then
    return false
  end
  entity.body = folding.change_parts(entity.body, boundary, function(text)
    local part = folding.parse_entity(text)
    if not add_to_entity(part, job, depth + 1, has_changed and not are_alternatives) then
      return text
    end
    has_changed = true
    return folding.write_entity(part)
  end)
  return has_changed
end

function add_to_entity(entity, job, depth, follows_text)
  local media_type = media_type_of(entity)
  if is_attachment(entity) then
    return false
  end
  if is_protected(entity) then
    job.must_stay = true
  end
  if job.must_stay or follows_text or job.done[media_type] then
    return false
  end
  if media_type == 'text/plain' or media_type == 'text/html' then
    return add_to_text(entity, media_type, job)
  end
  return CONTAINERS[media_type] and add_to_parts(entity, job, depth)
end

-- Adds NOTICE to the entity MESSAGE. After false, the entity must be discarded.
function footer.add(message, notice)
  local job = { notice = notice, done = {} }
  if not add_to_entity(message, job, 0) or job.must_stay then
    return false
  end
  if not field_value(message, 'mime-version') then
    folding.set_field(message, 'MIME-Version', '1.0')
  end
  return true
end

return footer
