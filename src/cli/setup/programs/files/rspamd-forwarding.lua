-- From `roost setup`: gives forwarded mail an envelope sender of this site (SRS), and keeps spam, forgeries and loops
-- from being forwarded. The frontend restores the sender of the copies that it delivers.

local roost = require 'roost'

local MAX_OWN_SEALS = 3 -- a message that has arrived here more often is in a loop
local MAX_FIELD_BYTES = 4096
local LOCAL_ONLY = '=roost-local'
local NO_MAILBOX = 'The message looks like spam, and a recipient has no mailbox here to keep it'

-- Postfix may route any other form, such as a%b@c, to an address that is not looked up here.
local function plain_address(recipient)
  local address = recipient.raw:match('^<(.*)>$') or recipient.raw
  return address:find('^[^%s"\\%%!@:,;()<>]+@[^%s"\\%%!@:,;()<>]*[^%s.]$') and address or nil
end

-- Calls CALLBACK with the recipients that forward. Each has its `address`, and the `mailbox` that stands for its local
-- targets if it has any. One that only Postfix has understood has neither.
-- The lookups follow one another, because a message can have a thousand recipients.
local function with_forwarders(task, callback)
  local recipients, found = task:get_recipients { 'smtp', 'orig' } or { { raw = '' } }, {}

  local function look_up(index)
    if index > #recipients then
      if task:get_header_count('X-Roost-Forwards') > #found then
        table.insert(found, {})
      end
      return callback(found)
    end
    local address = plain_address(recipients[index])
    if not address then
      table.insert(found, {})
      return look_up(index + 1)
    end
    roost.lookup(task, 'forwards', address, function(targets)
      if targets then
        local last = targets:match(',([^,]*)$') or ''
        table.insert(found, { address = address, mailbox = last:find(LOCAL_ONLY .. '@', 1, true) and last or nil })
      end
      look_up(index + 1)
    end)
  end
  look_up(1)
end

-- Calls CALLBACK with the sender for forwarded copies: '' for a bounce, and nil if the sender cannot be rewritten.
local function with_new_sender(task, callback)
  local sender = (task:get_from { 'smtp', 'orig' } or {})[1]
  if not sender or sender.addr == '' then
    return callback(sender and '')
  end
  roost.lookup(task, 'srs', sender.raw:match('^<(.*)>$') or sender.raw, callback)
end

local function change_sender(task, sender)
  if not sender then
    roost.refuse(task, 'The message cannot be forwarded, because its envelope sender is invalid or too long')
  elseif sender ~= '' then
    task:set_milter_reply { change_from = '<' .. sender .. '>' }
  end
end

local function count_own_seals(task)
  local key, count = task:cache_get('roost_arc_key'), 0
  for _, seal in ipairs(key and task:get_header_full('ARC-Seal') or {}) do
    count = count + ((';' .. (seal.value or ''):gsub('%s', '')):find(';d=' .. key.domain .. ';', 1, true) and 1 or 0)
  end
  return count
end

-- LMTP refuses the local form of an alias that only forwards. With a detail, Postfix would look up the alias instead.
local function refused_form(address)
  local name, domain = address:match('^([^+@]*)[^@]*(@.*)$')
  return name .. LOCAL_ONLY .. domain
end

-- SMTP has one answer for all recipients of a message. If some can keep it, the others are returned by Postfix later.
local function keep_spam_here(task, forwarders)
  local removed, added = {}, {}
  local keepers = #(task:get_recipients { 'smtp', 'orig' } or {})
  for _, forwarder in ipairs(forwarders) do
    if not forwarder.address then
      return roost.refuse(task, NO_MAILBOX)
    end
    keepers = keepers - (forwarder.mailbox and 0 or 1)
    table.insert(removed, '<' .. forwarder.address .. '>')
    table.insert(added, '<' .. (forwarder.mailbox or refused_form(forwarder.address)) .. '>')
  end
  if keepers == 0 then
    roost.refuse(task, NO_MAILBOX)
  elseif #removed > 0 then
    task:set_milter_reply { del_rcpt = removed, add_rcpt = added }
  end
end

-- Calls CALLBACK with whether the redirect leaves the site. It has one recipient.
local function with_destination(task, callback)
  with_forwarders(task, function(forwarders)
    if #forwarders > 0 then
      return callback(true)
    end
    roost.lookup(task, 'domains', task:get_recipients('smtp')[1].domain, function(domain) callback(domain == nil) end)
  end)
end

-- Calls CALLBACK with whether a recipient may find an author in DOMAIN, and with the author if there is only one.
local function with_author_in(task, domain, callback)
  local fields = {}
  for _, field in ipairs(task:get_header_full('From') or {}) do
    table.insert(fields, field.value or '')
  end
  local text = table.concat(fields, ',')
  if #text > MAX_FIELD_BYTES then
    return callback(true)
  end
  roost.lookup(task, 'authors', text, function(lines)
    local is_found = not lines and text:lower():gsub('%b()', ''):gsub('%s', ''):find(domain, 1, true) ~= nil
    for other in (lines or ''):gmatch('@([^@\n]+)') do
      is_found = is_found or roost.registered_domain(other) == domain
    end
    callback(is_found, lines and lines:match('^[^\n]+$'))
  end)
end

-- The new sender passes SPF, and thereby DMARC for any author in its domain. This calls CALLBACK with that domain if an
-- author other than the redirecting user would gain this, and otherwise with nil.
local function with_exposed_domain(task, callback)
  roost.lookup(task, 'srs-domain', '', function(name)
    local domain = roost.registered_domain(name)
    with_author_in(task, domain, function(is_found, author)
      if not is_found then
        return callback(nil)
      end
      with_destination(task, function(leaves)
        roost.with_ownership(task, author or '', function(is_own) callback(leaves and not is_own and domain or nil) end)
      end)
    end)
  end)
end

-- A list's post may be in Junk only for its author's DMARC policy. The next site can judge that by the seal, and its
-- bounce reaches no bystander if SPF has confirmed the sender.
local function may_be_list_post(task, sender)
  return task:cache_get('roost_only_fails_policy') and sender ~= '' and task:has_symbol('R_SPF_ALLOW')
end

local function has_stopping_rule(may_forward)
  for _, is_permitted in pairs(may_forward) do
    if not is_permitted then
      return true
    end
  end
  return false
end

-- The FORWARDERS that must not forward this message. Spam leaves only for a recipient that allows its sender, and never
-- with an unverified author for which the new sender WOULD_PASS_DMARC.
local function stopped_forwarders(task, forwarders, is_unwanted, would_pass_dmarc)
  local stopped, may_forward = {}, task:cache_get('roost_may_forward') or {}
  local is_forgery = would_pass_dmarc and not task:cache_get('roost_verified_from')
  for _, forwarder in ipairs(forwarders) do
    local is_stopped
    if not forwarder.address then
      is_stopped = is_unwanted or has_stopping_rule(may_forward)
    elseif is_unwanted then
      is_stopped = is_forgery or not may_forward[forwarder.address]
    else
      is_stopped = may_forward[forwarder.address] == false
    end
    if is_stopped then
      table.insert(stopped, forwarder)
    end
  end
  return stopped
end

-- The plan_ functions make their lookups, and then pass FINISH a function that acts when the verdict is known.

-- /etc/aliases may forward the mail for one of the host's own names. Spam for those passes too, but keeps its sender.
local function plan_incoming(task, finish)
  with_forwarders(task, function(forwarders)
    if #forwarders == 0 and not task:has_header('X-Roost-For-Host') then
      return finish(function() end)
    end
    with_new_sender(task, function(sender)
      with_author_in(task, roost.registered_domain((sender or ''):match('[^@]*$')), function(would_pass_dmarc)
        finish(function()
          local is_unwanted = roost.is_spam(task) and (would_pass_dmarc or not may_be_list_post(task, sender))
          local stopped = stopped_forwarders(task, forwarders, is_unwanted, would_pass_dmarc)
          if is_unwanted and #stopped == #forwarders then
            return keep_spam_here(task, forwarders)
          elseif #stopped > 0 then
            keep_spam_here(task, stopped)
          end
          if count_own_seals(task) >= MAX_OWN_SEALS then
            roost.refuse(task, 'The message is in a forwarding loop')
          elseif sender or #forwarders > 0 then
            change_sender(task, sender)
          end
        end)
      end)
    end)
  end)
end

local function plan_redirect(task, finish)
  with_new_sender(task, function(sender)
    with_exposed_domain(task, function(domain)
      finish(function()
        if domain then
          roost.require_signature(task, domain)
        end
        change_sender(task, sender)
      end)
    end)
  end)
end

local function planner(task)
  local way = roost.way(task)
  return way == 'incoming' and plan_incoming or way == 'site' and task:has_header('X-Roost-Redirected-By') and plan_redirect
end

roost.rule('ROOST_FORWARDING_PLAN', 'first', function(task)
  if planner(task) then
    planner(task)(task, function(act) task:cache_set('roost_forwarding', { act = act }) end)
  end
end)

roost.rule('ROOST_FORWARDING', 'last', function(task)
  local plan = task:cache_get('roost_forwarding')
  if plan then
    plan.act()
  elseif planner(task) then
    roost.defer(task, 'The mail system cannot look up the recipients now; try again later')
  end
end)
