-- From `roost setup`: collects the filter's findings, asks the frontend for the verdict, and carries it out.
-- The site's own mail is not judged by its score or its sender, but by its attachments.

local lua_mime = require 'lua_mime'
local rspamd_util = require 'rspamd_util'
local roost = require 'roost'
local verdict = require 'roost-verdict'

local MAX_ADDRESS_LENGTH = 320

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
    return task:cache_set('roost_is_malformed', (task:get_header('From') or ''):find('@') ~= nil)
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
    roost.if_own_domain(task, author.domain, function() task:cache_set('roost_is_own_author', true) end)
  end
end

-- The action is fixed here, so that it agrees with the fields whatever later rules add to the score.
local function accept(task, is_spam)
  task:cache_set('roost_is_decided', true)
  task:cache_set('roost_is_spam', is_spam)
  if is_spam then
    add_field(task, 'X-Spam-Flag', 'YES')
  end
  if not task:has_pre_result() then
    task:set_pre_result { action = is_spam and 'add header' or 'no action', module = 'roost', priority = 0 }
  end
end

-- Without TEXT, the score has refused the message already.
local function refuse(task, text)
  task:cache_set('roost_is_decided', true)
  if text then
    roost.refuse(task, text)
  end
end

-- The filter's own reason for treating the message as spam, or nil.
local function finding_of(task, action)
  if action == 'reject' or action == 'add header' or action == 'rewrite subject' then
    return 'score'
  elseif task:cache_get('roost_is_own_author') then
    return 'own_domain'
  elseif task:cache_get('roost_is_malformed') then
    return 'malformed'
  end
  return task:cache_get('roost_fails_policy') and 'policy' or nil
end

-- If only some recipients allow the sender, the message is marked, and their backends ignore the mark.
local function judge_incoming(task, action)
  local facts = verdict.facts(task)
  facts.incoming = true
  facts.verified = task:cache_get('roost_verified_from')
  facts.own_author = task:cache_get('roost_is_own_author')
  facts.finding = finding_of(task, action)
  facts.clear_spam = action == 'reject'
  facts.score = string.format('%.2f', task:get_metric_score()[1])
  facts.symbols = verdict.symbols(task)

  add_field(task, 'X-Spam-Score', facts.score)
  if facts.verified then
    add_field(task, 'X-Roost-Verified-From', facts.verified)
  end
  verdict.ask(task, facts, function(answer)
    if answer.is_refused then
      return refuse(task, answer.text)
    end
    add_field(task, 'X-Roost-Filter', verdict.field(facts))
    task:cache_set('roost_may_forward', answer.may_forward)
    task:cache_set('roost_only_fails_policy', facts.finding == 'policy')
    accept(task, facts.finding ~= nil and not answer.is_allowed)
  end)
end

-- A network vouches only for the recipients of its rule. A redirect of spam that it has admitted is therefore marked, and
-- keeps the facts by which the next recipient's rules can admit it too.
local function keep_findings(task, facts)
  if task:has_header('X-Roost-Verified-From') then
    return
  end
  facts.finding, facts.client = verdict.read_field(task)
  if facts.finding and not task:has_header('X-Spam-Flag') then
    add_field(task, 'X-Spam-Flag', 'YES')
  end
end

-- A redirect is refused for no attachment, because its user may have kept no copy. Nor is a list's post, which has other
-- subscribers. A local recipient gets these as spam.
local function judge_own(task)
  local facts, is_suspect = verdict.facts(task), task:cache_get('roost_is_suspect') == true -- see resent.lua
  local is_redirect = roost.way(task) == 'site' and task:has_header('X-Roost-Redirected-By')
  if roost.way(task) == 'local' then
    return accept(task, is_suspect)
  end
  if (is_redirect or roost.way(task) == 'lists') and not facts.virus then
    if is_redirect then
      keep_findings(task, facts)
    end
    if facts.extensions or facts.finding then
      add_field(task, 'X-Roost-Filter', verdict.field(facts))
    end
    return accept(task, is_suspect)
  end
  if not facts.extensions and not facts.virus then
    return accept(task, is_suspect)
  end
  verdict.ask(task, facts, function(answer)
    if answer.is_refused then
      return refuse(task, answer.text)
    end
    if answer.is_local then
      add_field(task, 'X-Roost-Filter', verdict.field(facts))
    end
    accept(task, is_suspect)
  end)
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
  local action = task:get_metric_action()
  if roost.way(task) == 'incoming' then
    remove_result_fields(task)
    add_field(task, 'Authentication-Results', (roost.authentication_results(task):gsub('; ', ';\n\t')))
  end
  if task:has_pre_result() and (action == 'reject' or action == 'soft reject') then
    task:cache_set('roost_is_decided', true) -- by another rule, whose text Postfix logs
  elseif not is_judged(task) then
    judge_own(task)
  elseif action ~= 'soft reject' then
    judge_incoming(task, action)
  end
end)

-- Rspamd abandons a lookup when a message runs out of time.
roost.rule('ROOST_UNDECIDED', 'last', function(task)
  if not task:cache_get('roost_is_decided') then
    roost.defer(task, 'The mail system cannot look up its rules now; try again later')
  end
end)
