-- From `roost setup`: lists the kinds of files in a message, as their extensions, in `roost_attachment_kinds`.
-- The site's rules decide which of them are refused (incoming.lua).

local rspamd_util = require 'rspamd_util'
local roost = require 'roost'

local MAX_EXTENSION_LENGTH = 16
local ZIP_ENTRY_LENGTH = 46 -- of an entry of the central directory, before its name

local function set_of(words)
  local set = {}
  for word in words:gmatch('%S+') do
    set[word] = true
  end
  return set
end

local NAME_FIELDS = set_of 'content-type content-disposition'
local NAME_PARAMETERS = set_of 'name filename'
-- These are ZIP files inside, and have one of the marks.
local DOCUMENTS = set_of [[docx docm dotx dotm xlsx xlsm xlsb xltx xltm pptx pptm ppsx ppsm potx potm vsdx vsdm xps oxps
  odt ott ods ots odp otp odg odf odb epub]]
local DOCUMENT_MARKS = set_of '[Content_Types].xml mimetype'
-- What Rspamd recognizes by the content.
local PAGES_AND_PICTURES = set_of 'html pdf png jpg gif'

-- Windows ignores trailing dots and blanks. In an archive's names, Rspamd may have replaced a blank by "?".
-- The name is reversed, because a pattern that is anchored only at its end takes quadratic time.
local function extension_of(name)
  local reversed = name:reverse():match('^[%c .?]*([A-Za-z0-9_-]+)%.')
  return reversed and #reversed <= MAX_EXTENSION_LENGTH and reversed:reverse():lower() or nil
end

local function byte_of(hex)
  return string.char(tonumber(hex, 16))
end

-- Extensions are ASCII, so character sets do not matter, once the zero bytes of UTF-16 are dropped.
local function decode_words(text)
  local decoded = text:gsub('=%?[^?]*%?([BbQq])%?([^?]*)%?=%s*', function(encoding, data)
    if encoding:lower() == 'b' then
      return tostring(rspamd_util.decode_base64(data) or '')
    end
    return (data:gsub('_', ' '):gsub('=(%x%x)', byte_of))
  end)
  return (decoded:gsub('%z', ''))
end

-- Returns the value of the parameter that begins at START in FIELD, and the position after it.
local function read_value(field, start)
  if field:sub(start, start) ~= '"' then
    return field:match('^([^;]*)()', start)
  end
  local stop = field:find('["\\]', start + 1)
  while stop and field:sub(stop, stop) == '\\' do
    stop = field:find('["\\]', stop + 2)
  end
  stop = stop or #field + 1
  return field:sub(start + 1, stop - 1):gsub('\\(.)', '%1'), stop + 1
end

-- PIECES has the texts of a continued parameter (RFC 2231) under their numbers.
local function join_pieces(pieces)
  local numbers, texts = {}, {}
  for number in pairs(pieces) do
    table.insert(numbers, number)
  end
  table.sort(numbers)
  for i, number in ipairs(numbers) do
    texts[i] = pieces[number]
  end
  return table.concat(texts)
end

-- Appends all file names in the body of a FIELD to NAMES. Rspamd reports only the first, but a client may use another.
local function add_names_in_field(field, names)
  local continued, position = {}, 1
  while true do
    local key, suffix, start = field:match(';%s*(%a+)([*%d]*)%s*=%s*()', position)
    if not key then
      break
    end
    local value
    value, position = read_value(field, start)
    key = key:lower()
    if suffix:sub(-1) == '*' then
      value = value:gsub('%%(%x%x)', byte_of)
    end
    local number = tonumber(suffix:match('^%*(%d+)') or '')
    if NAME_PARAMETERS[key] and number then
      continued[key] = continued[key] or {}
      continued[key][number] = value
    elseif NAME_PARAMETERS[key] then
      table.insert(names, decode_words(value))
    end
  end
  for _, pieces in pairs(continued) do
    table.insert(names, decode_words(join_pieces(pieces)))
  end
end

local function names_of(part)
  local names = { part:get_filename() }
  for field_name in pairs(NAME_FIELDS) do
    for _, field in ipairs(part:get_header_full(field_name) or {}) do
      add_names_in_field(field.value or '', names)
    end
  end
  return names
end

local function bytes_at(content, offset, length)
  return offset + length <= #content and tostring(content:span(offset + 1, length)) or ''
end

-- The DOS header at the beginning has the offset of the signature of Windows.
local function is_windows_program(content)
  local header = bytes_at(content, 0, 64)
  return header:sub(1, 2) == 'MZ' and bytes_at(content, rspamd_util.unpack('<I4', header, 61), 4) == 'PE\0\0'
end

-- Rspamd lists nothing of a ZIP file that has a long comment or the format ZIP64.
local function search_zip_entries(zip)
  local names = {}
  local start = zip:find('PK\1\2', 1, true)
  while start and start + ZIP_ENTRY_LENGTH <= #zip do
    local after_name = start + ZIP_ENTRY_LENGTH + rspamd_util.unpack('<I2', zip, start + 28)
    table.insert(names, zip:sub(start + ZIP_ENTRY_LENGTH, after_name - 1))
    start = zip:find('PK\1\2', after_name, true)
  end
  return names
end

local function files_in(part)
  if part:is_archive() then
    return part:get_archive():get_files()
  end
  if bytes_at(part:get_content(), 0, 4) == 'PK\3\4' then
    return search_zip_entries(tostring(part:get_content()))
  end
  return {}
end

local function is_document(names, files)
  for _, name in ipairs(names) do
    if not DOCUMENTS[extension_of(name)] then
      return false
    end
  end
  for _, file in ipairs(files) do
    if DOCUMENT_MARKS[file] then
      return #names > 0
    end
  end
  return false
end

-- Many innocent names end with a domain. A Windows program is recognized by its content anyway.
local function may_be_dos_program(part)
  local main_type, subtype = part:get_type()
  if (main_type or ''):lower() ~= 'application' or subtype:lower() == 'pdf' then
    return false
  end
  return not PAGES_AND_PICTURES[part:get_detected_ext() or '']
end

local function add_kind(kinds, name, counts_com)
  local extension = extension_of(name)
  if extension == 'com' and (not counts_com or name:find('@', 1, true)) then
    return
  end
  if extension then
    kinds[extension] = true
  end
end

local function add_kinds_of_part(kinds, part)
  local names, files = names_of(part), files_in(part)
  for _, name in ipairs(names) do
    add_kind(kinds, name, may_be_dos_program(part))
  end
  if is_windows_program(part:get_content()) then
    kinds.exe = true
  end
  if is_document(names, files) then
    return
  end
  -- Rspamd derives the name in a gzip file from the part's, and macOS adds a file for each folder.
  local is_gzip = part:is_archive() and part:get_archive():get_type() == 'gz'
  for _, file in ipairs(files) do
    add_kind(kinds, file, not is_gzip and not file:find('^__MACOSX/'))
  end
end

-- Rspamd stops parsing after some dozens of multiparts or attached messages, even if they are not nested.
local function add_kinds_of_unparsed_parts(kinds, task)
  local unfolded = tostring(task:get_content()):gsub('\r?\n[ \t]', ' ')
  local names = {}
  for field_name, field in unfolded:gmatch('\n([%a-]+):([^\r\n]*)') do
    if NAME_FIELDS[field_name:lower()] then
      add_names_in_field(field, names)
    end
  end
  for _, name in ipairs(names) do
    add_kind(kinds, name, false)
  end
end

roost.rule('ROOST_ATTACHMENTS', 'check', function(task)
  if roost.way(task) == 'local' then
    return
  end
  local kinds, list = {}, {}
  for _, part in ipairs(task:get_parts() or {}) do
    add_kinds_of_part(kinds, part)
  end
  if task:has_flag('broken_headers') then
    add_kinds_of_unparsed_parts(kinds, task)
  end
  for kind in pairs(kinds) do
    table.insert(list, kind)
  end
  table.sort(list)
  task:cache_set('roost_attachment_kinds', list)
end)
