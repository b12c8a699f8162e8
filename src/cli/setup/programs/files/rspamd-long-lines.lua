-- From `roost setup`: adds the domain's footer to the users' and devices' own mail, and folds or encodes its long lines,
-- before signing.lua signs it.

local folding = require 'roost-folding'
local footer = require 'roost-footer'
local roost = require 'roost'
local rspamd_logger = require 'rspamd_logger'

local POSTFIX_DEFAULT_SIZE_LIMIT = 10240000
local RESERVED_BYTES = 256 * 1024 -- for the envelope and for later fields, which count towards that limit

local function is_own_mail(task)
  if roost.way(task) == 'site' then
    return not task:has_header('X-Roost-Redirected-By')
  end
  return roost.way(task) == 'device' or roost.way(task) == 'submission' and not task:has_header('Resent-From')
end

-- Rspamd cannot change a field in place, so all fields with that name move to the end of the header.
local function replace_fields(task, name, values)
  local added = {}
  for _, value in ipairs(values) do
    table.insert(added, { value = value })
  end
  task:set_milter_reply { remove_headers = { [name] = 0 }, add_headers = { [name] = added } }
end

local function postfix_size_limit()
  local file = assert(io.open('/etc/postfix/main.cf'))
  local limit = tonumber(file:read('*a'):match('^.*\nmessage_size_limit%s*=%s*(%d+)')) or POSTFIX_DEFAULT_SIZE_LIMIT
  file:close()
  return limit > 0 and limit or math.huge
end

-- Like folding.fold(). A footer must not keep a message from being sent, so one that causes trouble is left out.
local function fold_with_footer(task, original, notice)
  local ok, message, fields = pcall(folding.fold, original, function(entity) return footer.add(entity, notice) end)
  if not ok then
    rspamd_logger.errx(task, 'adding the footer has failed: %s', message)
  elseif message and #message + RESERVED_BYTES <= postfix_size_limit() then
    return message, fields
  end
  rspamd_logger.warnx(task, 'the message cannot take the footer of its domain')
  return folding.fold(original)
end

-- Later rules see the new message, and Rspamd sends its body to Postfix.
local function rewrite(task, notice)
  local original = tostring(task:get_content())
  local message, fields
  if notice then
    message, fields = fold_with_footer(task, original, notice)
  else
    message, fields = folding.fold(original)
  end
  if not message then
    return
  end
  assert(task:set_message(message), 'the folded message cannot be parsed')
  for name, values in pairs(fields) do
    if not roost.is_result_field(task, name:lower()) then -- incoming.lua removes these
      replace_fields(task, name, values)
    end
  end
end

-- One rule does both, because Postfix must be asked only once to replace a field.
roost.rule('ROOST_LONG_LINES', 'rewrite', function(task)
  if is_own_mail(task) then
    footer.find(task, function(notice) rewrite(task, notice) end)
  end
end)
