-- From `roost setup`: the module `roost-folding`, which rewrites a message so that no line exceeds 998 bytes.
-- The decoded content of each part stays the same. Signed and encrypted parts are not changed at all.
-- The module does not use Rspamd, so that tests can run it alone. Its local functions work on lines that end with LF.

local folding = {}

local MAX_LINE = 998 -- RFC 5322 2.1.1
local BASE64_LINE = 76
local QUOTED_PIECE = 73 -- this leaves room for an escaped hyphen and a soft line break
local MAX_DEPTH = 16
local MAX_WORK = 64 * 1024 * 1024 -- bytes that are copied for one message's parts; the remaining parts stay as they are
local ENCODING_WORK = 4 -- for each byte, because it may become three
local IDENTITY = { [''] = true, ['7bit'] = true, ['8bit'] = true, binary = true }
local PROTECTED_TYPES = {
  ['multipart/signed'] = true,
  ['multipart/encrypted'] = true,
  ['application/pkcs7-mime'] = true,
  ['application/x-pkcs7-mime'] = true,
}

local ESCAPES = {}
for byte = 0, 255 do
  ESCAPES[string.char(byte)] = ('=%02X'):format(byte)
end

local function line_end(text, at)
  return text:find('\n', at, true) or #text + 1
end

local function has_long_line(text)
  local at = 1
  while at + MAX_LINE <= #text do
    local stop = line_end(text, at)
    if stop - at > MAX_LINE then
      return true
    end
    at = stop + 1
  end
  return false
end

local function change_long_lines(text, change)
  return (text:gsub('[^\n]+', function(line) return #line > MAX_LINE and change(line) end))
end

local function without_final_space(line)
  return line:match('^.*[^ \t]') or ''
end

-- The length of the first line into which TEXT is folded. It ends before white space, or else after an item of a list,
-- or else before a character.
local function folded_length(text)
  local start = text:match('^.*[^ \t][ \t]') or text:match('^.*[,;>].') or text:match('^.+[^\128-\191]') or text
  return #start - 1
end

-- A line that has no white space at the break gets a space there.
local function fold_line(line)
  local lines, at, indent = {}, 1, ''
  line = without_final_space(line)
  while #indent + #line - at + 1 > MAX_LINE do
    local length = folded_length(line:sub(at, at + MAX_LINE - #indent))
    local piece = line:sub(at, at + length - 1)
    if piece:find('[^ \t]') then
      table.insert(lines, indent .. piece)
    end
    at = at + length
    indent = line:find('^[ \t]', at) and '' or ' '
  end
  table.insert(lines, line == '' and ' ' or indent .. line:sub(at))
  return table.concat(lines, '\n')
end

-- LINE is valid quoted-printable. No resulting line begins with a hyphen, so none can be mistaken for a boundary.
local function wrap_quoted(line)
  local pieces, at = {}, 1
  while at <= #line do
    local piece = line:sub(at, at + QUOTED_PIECE - 1):gsub('=.?$', '')
    at = at + #piece
    table.insert(pieces, (piece:gsub('^%-', ESCAPES)))
  end
  return table.concat(pieces, '=\n')
end

local function encode_quoted(line)
  return wrap_quoted((line:gsub('[^\t -<>-~]', ESCAPES):gsub('[ \t]$', ESCAPES)))
end

-- Decoders ignore white space at the end of a line, and keep an equals sign that begins no escape.
local function rewrap_quoted(line)
  line = without_final_space(line)
  local soft_break = line:sub(-1) == '=' and '=' or ''
  line = line:sub(1, #line - #soft_break):gsub('=(%x?%x?)', function(digits) return #digits < 2 and '=3D' .. digits end)
  return wrap_quoted(line) .. soft_break
end

local function rewrap_base64(line)
  local digits, lines = line:gsub('[^A-Za-z0-9+/=]', ''), {}
  for at = 1, #digits, BASE64_LINE do
    table.insert(lines, digits:sub(at, at + BASE64_LINE - 1))
  end
  return table.concat(lines, '\n')
end

-- Splits a message or a part into its `fields`, the line ends after them (`gap`), and its `body`. A field has its `key`,
-- which is its name in lower case, and its complete `text`. As in Postfix, any other line begins the body.
local function parse_entity(text)
  local fields, at = {}, 1
  while text:find('^[!-9;-~]+[ \t]*:', at) do
    local stop = line_end(text, at)
    while text:find('^[ \t]', stop + 1) do
      stop = line_end(text, stop + 1)
    end
    table.insert(fields, { key = text:match('^[!-9;-~]+', at):lower(), text = text:sub(at, stop - 1) })
    at = stop + 1
  end
  local header_length = math.max(at - 2, 0)
  local gap = text:match(#fields > 0 and '^\n?\n?' or '^\n?', header_length + 1)
  return { fields = fields, gap = gap, body = text:sub(header_length + #gap + 1), changed = {} }
end

local function write_entity(entity)
  local texts = {}
  for _, field in ipairs(entity.fields) do
    table.insert(texts, field.text)
  end
  return table.concat(texts, '\n') .. entity.gap .. entity.body
end

-- The unfolded value of the first field with KEY, or nil.
local function field_value(entity, key)
  for _, field in ipairs(entity.fields) do
    if field.key == key then
      return (field.text:match(':%s*(.*)'):gsub('\n', ''))
    end
  end
end

local function set_field(entity, name, value)
  local key, fields = name:lower(), {}
  for _, field in ipairs(entity.fields) do
    if field.key ~= key then
      table.insert(fields, field)
    end
  end
  table.insert(fields, { key = key, text = name .. ': ' .. value })
  entity.fields, entity.gap, entity.changed[key] = fields, '\n\n', true
end

local function encoding_of(entity)
  return (field_value(entity, 'content-transfer-encoding') or ''):lower():match('^"?([^%s"(;]*)')
end

local function boundary_of(content_type)
  local at = content_type:lower():match(';%s*boundary%s*=%s*()')
  return at and (content_type:match('^"([^"]+)"', at) or content_type:match('^[^%s;"]+', at))
end

local function reserve_work(context, bytes)
  if bytes > context.work.left then
    return false
  end
  context.work.left = context.work.left - bytes
  return true
end

local fold_entity

local function fold_nested(text, context)
  if context.depth > MAX_DEPTH or not has_long_line(text) or not reserve_work(context, #text) then
    return text
  end
  local entity = parse_entity(text)
  fold_entity(entity, context)
  return write_entity(entity)
end

-- Replaces each part by CHANGE(part). The line end before a delimiter belongs to the delimiter.
-- Readers ignore the text around the parts, so it is just folded.
local function change_parts(body, boundary, change)
  local text, pieces, copied, is_part = '\n' .. body, {}, 0, false
  local function add_until(stop)
    local piece = text:sub(copied + 1, stop)
    if is_part and piece ~= '' then
      table.insert(pieces, '\n' .. change(piece:sub(2)))
    else
      table.insert(pieces, change_long_lines(piece, fold_line))
    end
  end
  local first, last = text:find('\n--' .. boundary, 1, true)
  while first do
    local stop = line_end(text, last + 1)
    local suffix = without_final_space(text:sub(last + 1, stop - 1))
    if suffix == '' or suffix == '--' then
      add_until(first - 1)
      table.insert(pieces, change_long_lines(text:sub(first, stop - 1), without_final_space))
      copied, is_part = stop - 1, suffix == ''
    end
    first, last = text:find('\n--' .. boundary, stop, true)
  end
  add_until(#text)
  return table.concat(pieces):sub(2)
end

local function encode_body(entity, context)
  if not reserve_work(context, ENCODING_WORK * #entity.body) then
    return
  end
  entity.body = entity.body:gsub('[^\n]+', encode_quoted)
  if context.is_message and not field_value(entity, 'mime-version') then
    set_field(entity, 'MIME-Version', '1.0')
  end
  set_field(entity, 'Content-Transfer-Encoding', 'quoted-printable')
end

-- A body stays as it is if its type or its encoding is not understood, or if its type permits no encoding.
local function fold_body(entity, context)
  local content_type = field_value(entity, 'content-type') or context.default_type or 'text/plain'
  local media_type = content_type:lower():match('^[%w.+_-]+/[%w.+_-]+')
  local encoding = encoding_of(entity)
  if not media_type or PROTECTED_TYPES[media_type] then
    return
  end
  if media_type:find('^multipart/') then
    local boundary, default_type = boundary_of(content_type), media_type == 'multipart/digest' and 'message/rfc822'
    if boundary then
      local inner = { work = context.work, depth = context.depth + 1, default_type = default_type }
      entity.body = change_parts(entity.body, boundary, function(part) return fold_nested(part, inner) end)
    end
  elseif IDENTITY[encoding] and (media_type == 'message/rfc822' or media_type == 'message/global') then
    entity.body = fold_nested(entity.body, { work = context.work, depth = context.depth + 1, is_message = true })
  elseif ('\n' .. entity.body):find('\n-----BEGIN PGP ', 1, true) then
    return
  elseif encoding == 'base64' then
    entity.body = change_long_lines(entity.body, rewrap_base64)
  elseif encoding == 'quoted-printable' then
    entity.body = change_long_lines(entity.body, rewrap_quoted)
  elseif IDENTITY[encoding] and not media_type:find('^message/') then
    encode_body(entity, context)
  end
end

-- CONTEXT has the message's `work`, the entity's `depth`, whether it `is_message`, and its `default_type` unless that is plain text.
function fold_entity(entity, context)
  if field_value(entity, 'dkim-signature') then
    return
  end
  if has_long_line(entity.body) then
    fold_body(entity, context)
  end
  for _, field in ipairs(entity.fields) do
    if has_long_line(field.text) then
      field.text, entity.changed[field.key] = change_long_lines(field.text, fold_line), true
    end
  end
end

-- Returns the new message with CRLF, or nil if nothing has changed. The second result has an entry for each name of
-- which a field in the main header has changed. It lists the values of all fields with that name, as a milter sends them.
-- The optional CHANGE(entity) edits the message first. If it returns false, the result is nil.
function folding.fold(message, change)
  if not change and not has_long_line(message) then
    return nil
  end
  local text = message:gsub('\r\n', '\n')
  local entity = parse_entity(text)
  if change and not change(entity) then
    return nil
  end
  fold_entity(entity, { work = { left = MAX_WORK }, depth = 0, is_message = true })
  local folded, names, values = write_entity(entity), {}, {}
  if folded == text then
    return nil
  end
  for _, field in ipairs(entity.fields) do
    if entity.changed[field.key] then
      local name = names[field.key] or field.text:sub(1, #field.key)
      names[field.key], values[name] = name, values[name] or {}
      table.insert(values[name], field.text:match(': ?(.*)'))
    end
  end
  return folded:gsub('\n', '\r\n'), values
end

-- For roost-footer.
folding.IDENTITY, folding.PROTECTED_TYPES = IDENTITY, PROTECTED_TYPES
folding.parse_entity, folding.write_entity, folding.change_parts = parse_entity, write_entity, change_parts
folding.field_value, folding.set_field, folding.encode_quoted = field_value, set_field, encode_quoted
folding.boundary_of, folding.encoding_of = boundary_of, encoding_of

return folding
