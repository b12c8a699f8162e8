-- From `roost setup`: applies DMARC to mail that a user passes on under another author, so that a forgery goes to Junk
-- as it would at port 25. Rspamd's own check skips clients that have logged in. Only DKIM can vouch for such an author.

local dmarc = require 'plugins/dmarc'
local roost = require 'roost'

local NO_RECORD = { ['requested record is not found'] = true, ['no records with this name'] = true }

local function defer(task)
  roost.defer(task, 'The DNS lookups for DKIM or DMARC have failed; try again later')
end

-- Calls CALLBACK with the DMARC policy of DOMAIN, which is empty if there is none. IS_INHERITED selects that for subdomains.
local function with_policy(task, domain, callback, is_inherited)
  local function on_answer(_, _, records, problem)
    if problem and not NO_RECORD[problem] then
      return defer(task)
    end
    for _, record in ipairs(records or {}) do
      local is_valid, policy = dmarc.dmarc_check_record(task, record, is_inherited)
      if is_valid then
        return callback(policy)
      end
    end
    if is_inherited or domain == roost.registered_domain(domain) then
      return callback({})
    end
    with_policy(task, roost.registered_domain(domain), callback, true)
  end
  if not task:get_resolver():resolve_txt { task = task, name = '_dmarc.' .. domain, callback = on_answer, forced = true } then
    defer(task)
  end
end

-- The set of the results of the signatures that are aligned with DOMAIN.
local function aligned_results(task, domain, is_strict)
  local results = {}
  for _, signature in ipairs(task:get_dkim_results()) do
    local signer = (signature.domain or ''):lower()
    if signer == domain or not is_strict and roost.registered_domain(signer) == roost.registered_domain(domain) then
      results[signature.result] = true
    end
  end
  return results
end

local function check_author(task, domain)
  with_policy(task, domain, function(policy)
    local results = aligned_results(task, domain, policy.strict_dkim)
    if results.allow then
      task:cache_set('roost_is_suspect', false)
    elseif results.tempfail then
      defer(task)
    elseif policy.dmarc_policy ~= 'reject' and policy.dmarc_policy ~= 'quarantine' then
      task:cache_set('roost_is_suspect', false)
      roost.if_own_domain(task, domain, function() task:cache_set('roost_is_suspect', true) end)
    end
  end)
end

-- signing.lua names the author's domain, which is empty if From is malformed. The message is suspect until it has passed.
roost.rule('ROOST_RESENT_AUTHOR', 'check', function(task)
  local author_domain = task:cache_get('roost_other_author')
  if not author_domain then
    return
  end
  local domain = author_domain:lower():gsub('%.+$', '')
  if not aligned_results(task, domain, true).allow then
    task:cache_set('roost_is_suspect', true)
    if domain:find('^[%w_.-]+$') then
      check_author(task, domain)
    end
  end
end, { 'DKIM_CHECK' })
