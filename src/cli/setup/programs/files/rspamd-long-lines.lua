-- From `roost setup`: folds or encodes the long lines of the users' and devices' own mail, before signing.lua signs it.

local folding = require 'roost-folding'
local roost = require 'roost'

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

-- Later rules see the new message, and Rspamd sends its body to Postfix.
roost.rule('ROOST_LONG_LINES', 'rewrite', function(task)
  if not is_own_mail(task) then
    return
  end
  local message, fields = folding.fold(tostring(task:get_content()))
  if not message then
    return
  end
  assert(task:set_message(message), 'the folded message cannot be parsed')
  for name, values in pairs(fields) do
    if not roost.is_result_field(task, name:lower()) then -- incoming.lua removes these
      replace_fields(task, name, values)
    end
  end
end)
