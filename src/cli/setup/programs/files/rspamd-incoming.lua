-- From `roost setup`: decides whether incoming mail is accepted, marked as spam, deferred or refused.
-- The site's own mail is not judged by its score.

local lua_mime = require 'lua_mime'
local rspamd_util = require 'rspamd_util'
local roost = require 'roost'

local MAX_ADDRESS_LENGTH = 320
local MAX_ASKED_RECIPIENTS = 50

local function is_judged(task)
  return roost.way(task) == 'incoming' and not roost.is_probe(task)
end

local function remove_result_fields(task)
  local names = {}
  task:headers_foreach(function(name)
    names[name:lower()] = roost.is_result_field(task, name:lower()) and 0 or nil
  end)
  if next(names) then -- after an empty change, Rspamd 3.4 drops all later ones
    lua_mime.modify_headers(task, { remove = names })
  end
end

local function add_field(task, name, value)
  lua_mime.modify_headers(task, { add = { [name] = { value = value, order = 0 } } })
end

local function plain_domain(text)
  return (text:lower():gsub('%.+$', ''))
end

local function authors(task)
  local found = {}
  for _, address in ipairs(task:get_from { 'mime', 'orig' } or {}) do
    if address.domain and address.domain ~= '' then
      table.insert(found, { user = address.user, domain = plain_domain(address.domain) })
    end
  end
  return found
end

-- Whether SPF or DKIM vouches for DOMAIN. Without a DMARC record, relaxed alignment applies.
local function is_verified(task, domain)
  if not task:has_symbol('DMARC_NA') and not task:has_symbol('DMARC_DNSFAIL') and not task:has_symbol('DMARC_BAD_POLICY') then
    return task:has_symbol('DMARC_POLICY_ALLOW')
  end
  local function is_aligned(other)
    return other ~= nil and rspamd_util.get_tld(plain_domain(other)) == rspamd_util.get_tld(domain)
  end
  for _, signature in ipairs(task:get_dkim_results()) do
    if signature.result == 'allow' and is_aligned(signature.domain) then
      return true
    end
  end
  local sender = ((task:get_from('smtp') or {})[1] or {}).domain
  return task:has_symbol('R_SPF_ALLOW') and is_aligned(sender ~= '' and sender or task:get_helo())
end

-- Whether the last seal of a valid ARC chain is from a domain in whitelisted_signers_map. An earlier seal does not count,
-- because a later sealer can replace the text. The symbol has no score if the sealer itself has seen DMARC fail.
local function has_trusted_seal(task)
  local chain, trusted = (task:get_symbol('ARC_ALLOW') or {})[1], (task:get_symbol('ARC_ALLOW_TRUSTED') or {})[1]
  for _, seal in ipairs(chain and trusted and trusted.score < 0 and trusted.options or {}) do
    if seal == chain.options[1] then
      return true
    end
  end
  return false
end

local function check_author(task)
  if #(task:get_from { 'mime', 'orig' } or {}) > #(task:get_from('mime') or {}) then
    return roost.defer(task, "The mail filter is misconfigured: Rspamd's rules for aliases must be off")
  end
  local found = authors(task)
  if task:get_header_count('From') > 1 or #found > 1 then
    return roost.refuse(task, 'A message must have only one From field, with one address')
  end
  local author = found[1]
  if not author or author.domain:find('[^%w._\128-\255-]') or author.domain == '' then
    -- A mail client may still find an address in a field that Rspamd cannot parse.
    return task:cache_set('roost_is_suspect', (task:get_header('From') or ''):find('@') ~= nil)
  end
  if is_verified(task, author.domain) then
    local address = author.user .. '@' .. author.domain
    task:cache_set('roost_verified_from', #address <= MAX_ADDRESS_LENGTH and not address:find('[%c ]') and address)
  elseif task:has_symbol('DMARC_DNSFAIL') then
    roost.defer(task, 'The DNS lookups for SPF, DKIM or DMARC have failed; try again later')
  else
    -- Posts from mailing lists fail DMARC too, so even the policy `reject` only sends a message to Junk.
    local fails_policy = task:has_symbol('DMARC_POLICY_REJECT') or task:has_symbol('DMARC_POLICY_QUARANTINE')
    task:cache_set('roost_fails_policy', fails_policy and not has_trusted_seal(task))
    roost.if_own_domain(task, author.domain, function() task:cache_set('roost_is_suspect', true) end)
  end
end

-- The action is fixed here, so that it agrees with the fields whatever later rules add to the score.
local function accept(task, is_spam)
  task:cache_set('roost_is_spam', is_spam)
  if is_spam then
    add_field(task, 'X-Spam-Flag', 'YES')
  end
  if not task:has_pre_result() then
    task:set_pre_result { action = is_spam and 'add header' or 'no action', module = 'roost', priority = 0 }
  end
end

-- Calls CALLBACK with whether some, and whether all, of the users who get the message have allowed SENDER.
local function ask_recipients(task, sender, callback)
  local recipients = task:get_recipients { 'smtp', 'orig' } or {}
  local waiting, some, all = math.min(#recipients, MAX_ASKED_RECIPIENTS), false, #recipients <= MAX_ASKED_RECIPIENTS
  if waiting == 0 then
    return callback(false, false)
  end
  for i = 1, waiting do
    roost.lookup(task, 'allowed', sender .. ' ' .. recipients[i].addr, function(value)
      waiting, some, all = waiting - 1, some or value ~= nil, all and value == 'all'
      if waiting == 0 then
        callback(some, all)
      end
    end)
  end
end

-- If only some recipients allow the sender, the message is marked, and their backends ignore the mark.
local function judge(task)
  local action, verified = task:get_metric_action(), task:cache_get('roost_verified_from')
  local is_spam = action == 'reject' or action == 'add header' or action == 'rewrite subject'

  add_field(task, 'X-Spam-Score', string.format('%.2f', task:get_metric_score()[1]))
  if verified then
    add_field(task, 'X-Roost-Verified-From', verified)
  end
  if is_spam and verified and not task:has_pre_result() then
    ask_recipients(task, verified, function(some, all)
      if some or action ~= 'reject' then
        accept(task, not all)
      end
    end)
  elseif action ~= 'reject' and action ~= 'soft reject' then
    local is_suspect, fails_policy = is_spam or task:cache_get('roost_is_suspect'), task:cache_get('roost_fails_policy')
    task:cache_set('roost_only_fails_policy', fails_policy == true and not is_suspect)
    accept(task, is_suspect or fails_policy or false)
  end
end

-- Users also choose the fields of the mail that backends send: by JMAP, and with a script that edits and redirects.
roost.rule('ROOST_OWN_MAIL', 'first', function(task)
  if roost.way(task) ~= 'incoming' then
    remove_result_fields(task)
  end
  if not is_judged(task) and not task:get_settings() then
    task:set_settings { groups_disabled = { 'fuzzy', 'hfilter', 'phishing', 'rbl', 'statistics', 'surbl' } }
  end
end)

roost.rule('ROOST_AUTHOR', 'check', function(task)
  if is_judged(task) then
    check_author(task)
  end
end, { 'ARC_CHECK', 'DMARC_CHECK' })

roost.rule('ROOST_VERDICT', 'verdict', function(task)
  if roost.way(task) == 'incoming' then
    remove_result_fields(task)
    add_field(task, 'Authentication-Results', (roost.authentication_results(task):gsub('; ', ';\n\t')))
  end
  if is_judged(task) then
    judge(task)
  else
    accept(task, task:cache_get('roost_is_suspect') == true) -- see resent.lua
  end
end)
