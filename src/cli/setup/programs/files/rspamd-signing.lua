-- From `roost setup`: checks the authors of submitted mail, and signs the mail that the site's users and devices have
-- written or that the site has generated. Incoming mail gets an ARC seal instead, which it keeps if it is forwarded later.

local lua_mime = require 'lua_mime'
local rspamd_util = require 'rspamd_util'
local roost = require 'roost'

local BACKENDS_ACCOUNT = 'sieve_relay'
local MAX_FIELD_BYTES = 4096
local MAX_AUTHORS = 10
local MAX_SHOWN_BYTES = 100
local FRONTEND_SOCKET, LOGIN_SOCKET = '/run/roost/maps', '/run/roost-keys/maps'
local OPTIONAL_KEY_TIMEOUT_S = 2
-- A restart of the login process must not make a submission fail. The probe of the status needs its answer within 5 seconds.
local KEY_RETRY_S, KEY_PAUSE_S = 3, 0.25

local function domain_of(address)
  return address:match('@([^@]+)$') or ''
end

local function refuse_field(task, name)
  roost.refuse(task, 'The message needs exactly one ' .. name .. ' field, of the form "Name" <name@domain>')
end

local function refuse_author(task, name, address)
  local shown = address:sub(1, MAX_SHOWN_BYTES):gsub('[^%w@.+_=-]', '?')
  roost.refuse(task, shown .. ' is not one of your addresses, so it cannot be in the ' .. name .. ' field')
end

-- Calls CALLBACK with the addresses in the field NAME, or with nil unless there is exactly one such field that is valid.
-- Each resending adds a Resent-From field at the top, so only the first of those is read.
local function with_authors(task, name, callback)
  local fields = task:get_header_full(name) or {}
  if #fields == 0 or #fields > 1 and name ~= 'Resent-From' or #(fields[1].value or '') > MAX_FIELD_BYTES then
    return callback(nil)
  end
  roost.lookup(task, 'authors', fields[1].value or '', function(lines)
    local addresses = {}
    for address in (lines or ''):gmatch('[^\n]+') do
      table.insert(addresses, address)
    end
    callback(#addresses > 0 and #addresses <= MAX_AUTHORS and addresses or nil)
  end)
end

-- Calls CALLBACK with the parameters for signing, or with nil if DOMAIN has no key. With IS_OPTIONAL, a login process
-- that does not answer counts as no key. A frontend has the keys until `roost setup separate`, which needs no restart here.
local function with_key(task, domain, callback, is_optional)
  local function on_value(value)
    local selector, key = (value or ''):match('^(%S+) (.+)$')
    callback(value and { domain = domain:lower(), selector = assert(selector), rawkey = key })
  end
  local retries, deadline = KEY_RETRY_S / KEY_PAUSE_S, rspamd_util.get_time() + KEY_RETRY_S
  local function ask_login_process()
    local options = { socket = LOGIN_SOCKET }
    if is_optional then
      options.timeout, options.on_failure = OPTIONAL_KEY_TIMEOUT_S, callback
    elseif retries > 0 then
      retries = retries - 1
      options.on_failure = function()
        if rspamd_util.get_time() > deadline then
          return roost.defer(task, 'The mail system cannot look up its keys now; try again later')
        end
        roost.pause(task, KEY_PAUSE_S, ask_login_process)
      end
    end
    roost.lookup(task, 'dkim', domain, on_value, options)
  end
  if rspamd_util.file_exists(FRONTEND_SOCKET) then
    roost.lookup(task, 'dkim', domain, on_value, { socket = FRONTEND_SOCKET, on_failure = ask_login_process })
  else
    ask_login_process()
  end
end

-- The host's own name has no key. With MAY_USE_PARENT, that of the nearest domain above it signs.
local function sign(task, domain, may_use_parent)
  with_key(task, domain, function(key)
    local parent = domain:match('^[^.]*%.(.+)$')
    if key then
      assert(rspamd_plugins.dkim.sign(task, key), 'the key of ' .. domain .. ' cannot sign')
    elseif may_use_parent and parent and #parent >= #rspamd_util.get_tld(domain) then
      sign(task, parent, true)
    end
  end)
end

-- Calls CALLBACK with whether the user or device may send as ADDRESS. The map `senders` omits the deputies in large groups.
local function with_permission(task, address, callback)
  local device = task:cache_get('roost_device')
  if device then
    return roost.lookup(task, 'device', device .. ' ' .. address, function(identity) callback(identity == device) end)
  end
  roost.lookup(task, 'senders', address, function(users)
    if not users or roost.list_has(users, task:get_user()) then
      return callback(users ~= nil)
    end
    roost.lookup(task, 'deputy', task:get_user() .. '\n' .. address, function(owner) callback(owner ~= nil) end)
  end)
end

-- Calls CALLBACK with the addresses in the field NAME if all are the user's, and otherwise refuses the message.
local function with_own_authors(task, name, callback)
  with_authors(task, name, function(addresses)
    if not addresses then
      return refuse_field(task, name)
    end
    local unchecked = #addresses
    for _, address in ipairs(addresses) do
      with_permission(task, address, function(is_permitted)
        if not is_permitted then
          return refuse_author(task, name, address)
        end
        unchecked = unchecked - 1
        if unchecked == 0 then
          callback(addresses)
        end
      end)
    end
  end)
end

local function sign_own_mail(task)
  if task:has_header('Sender') then
    with_own_authors(task, 'Sender', function() end)
  end
  with_own_authors(task, 'From', function(addresses) sign(task, domain_of(addresses[1])) end)
end

-- Resent mail keeps its author (RFC 5322 3.6.6), and is not signed. It must already have the signature of a domain in From
-- or Sender that is the site's, that may be another spelling of one, or for which SPF could vouch.
local function check_resent_mail(task, author)
  local envelope = roost.envelope_sender(task).domain or ''
  local signers = {}
  local function check(address)
    local domain = domain_of(address):lower():gsub('%.+$', '')
    local registered = roost.registered_domain(domain)
    if envelope == '' or roost.registered_domain(envelope) == registered or not domain:find('^[%w.-]+$') then
      signers[registered] = true
    else
      roost.if_own_domain(task, domain, function() signers[registered] = true end)
    end
  end
  task:cache_set('roost_required_signers', signers)
  task:cache_set('roost_other_author', domain_of(author))
  with_own_authors(task, 'Resent-From', function() end)
  check(author)
  if task:has_header('Sender') then
    with_authors(task, 'Sender', function(addresses)
      if not addresses or #addresses > 1 then
        return refuse_field(task, 'Sender')
      end
      check(addresses[1])
    end)
  end
end

local function sign_submission(task)
  if not task:get_user() then
    return roost.defer(task, 'The mail filter is misconfigured: Postfix has not reported a login')
  end
  if not task:has_header('Resent-From') then
    return sign_own_mail(task)
  end
  with_authors(task, 'From', function(addresses)
    if not addresses or #addresses > 1 then
      return sign_own_mail(task)
    end
    with_permission(task, addresses[1], function(is_permitted)
      if is_permitted then
        sign_own_mail(task)
      else
        check_resent_mail(task, addresses[1])
      end
    end)
  end)
end

-- Postfix adds these fields only for clients that have logged in. Rspamd signs only fields that are in its own copy.
local function add_missing_fields(task)
  local defaults = {
    ['From'] = roost.envelope_sender(task).addr,
    ['Date'] = os.date('!%a, %d %b %Y %H:%M:%S +0000'),
    ['Message-ID'] = '<' .. rspamd_util.random_hex(32) .. '@' .. roost.public_name .. '>',
  }
  local lines, added = '', {}
  for name, value in pairs(defaults) do
    if not task:has_header(name) then
      lines, added[name] = lines .. name .. ': ' .. value .. '\r\n', { { value = value } }
    end
  end
  if next(added) then
    assert(task:set_message(lines .. tostring(task:get_content())), 'the completed message cannot be parsed')
    task:set_milter_reply { add_headers = added }
  end
end

-- Postfix may already have accepted outside recipients, so the message cannot become incoming mail if the device is gone.
local function sign_device_mail(task)
  local function sign_as(device)
    if not device then
      return roost.refuse(task, 'No device with this sender is registered for your address, so the message cannot have the field X-Roost-Device')
    end
    task:cache_set('roost_device', device)
    sign_own_mail(task)
  end
  if roost.device_login(task) then
    return sign_as(roost.device_login(task))
  end
  roost.lookup(task, 'device', task:get_from_ip():to_string() .. ' ' .. roost.envelope_sender(task).addr, sign_as)
end

-- Other redirects pass on mail that was judged when it arrived, but the user may have uploaded this message.
local function check_stored_redirect(task)
  with_authors(task, 'From', function(addresses)
    if not addresses or #addresses > 1 then
      return task:cache_set('roost_other_author', '')
    end
    roost.with_ownership(task, addresses[1], function(is_own)
      task:cache_set('roost_other_author', not is_own and domain_of(addresses[1]))
    end)
  end)
end

-- The backend has checked the authors, and only a redirect can have its field. Any local account can reach the port.
local function sign_backend_mail(task)
  if task:get_user() ~= BACKENDS_ACCOUNT and not roost.is_probe(task) then
    roost.defer(task, 'This port is for backends, which log in as ' .. BACKENDS_ACCOUNT .. ' (smtp_auth_authname)')
  elseif not task:has_header('X-Roost-Redirected-By') then
    with_authors(task, 'From', function(addresses)
      if addresses then
        sign(task, domain_of(addresses[1]))
      end
    end)
  elseif task:has_header('X-Roost-Imap-Event') then
    check_stored_redirect(task)
  end
end

local function is_host_account(name)
  local file = assert(io.open('/etc/passwd'))
  local accounts = '\n' .. file:read('*a')
  file:close()
  return accounts:lower():find('\n' .. name:lower() .. ':', 1, true) ~= nil
end

-- Signs bounces, root's mail, and mail whose author is its envelope sender, which local_login_sender_maps restricts.
-- SPF would vouch for any other author that an account names. A refusal would lose cron's mail, whose author is root.
local function sign_local_mail(task)
  local sender = roost.envelope_sender(task)
  with_authors(task, 'From', function(addresses)
    if addresses and #addresses == 1 and
        (sender.addr == '' or sender.user == 'root' or sender.addr:lower() == addresses[1]:lower()) then
      sign(task, domain_of(addresses[1]), true)
    elseif sender.addr ~= '' and sender.user ~= 'root' and is_host_account(sender.user) then
      lua_mime.modify_headers(task, { remove = { From = 0 }, add = { From = { value = sender.addr, order = -1 } } })
    end
  end)
end

-- A list manager has a port of its own, where Postfix checks its login and its envelope sender (mailing-lists.md).
-- Mail that keeps its author, such as that for a list's owner, was judged when it arrived. If it was spam, it stays
-- marked, and loses an author that SPF would now confirm.
local function sign_list_mail(task)
  local sender = roost.envelope_sender(task).addr
  local domain = domain_of(sender):lower()
  local is_spam = task:has_header('X-Spam-Flag')
  if not task:get_user() or domain == '' then
    return roost.defer(task, 'This port is for a list manager, which needs a login and an envelope sender')
  end
  with_authors(task, 'From', function(addresses)
    local author = addresses and #addresses == 1 and domain_of(addresses[1]):lower()
    if author == domain then
      return sign(task, domain, true)
    end
    task:cache_set('roost_is_suspect', is_spam)
    if is_spam and (not author or roost.registered_domain(author) == roost.registered_domain(domain)) then
      lua_mime.modify_headers(task, { remove = { From = 0 }, add = { From = { value = sender, order = -1 } } })
    end
  end)
end

-- The module arc seals with this key (local.d/arc.conf).
local function prepare_seal(task)
  roost.lookup(task, 'srs-domain', '', function(domain)
    if domain then
      with_key(task, domain, function(key) task:cache_set('roost_arc_key', key or false) end, true)
    end
  end)
end

local HANDLERS = {
  submission = sign_submission,
  device = sign_device_mail,
  site = sign_backend_mail,
  ['local'] = sign_local_mail,
  lists = sign_list_mail,
  incoming = prepare_seal,
}

roost.rule('ROOST_DEVICE_FIELDS', 'rewrite', function(task)
  if roost.way(task) == 'device' then
    add_missing_fields(task)
  end
end)

-- This runs before the verdict, so that a message that runs out of time is deferred.
roost.rule('ROOST_SIGNING', 'first', function(task)
  HANDLERS[roost.way(task)](task)
end)

roost.rule('ROOST_RESENT', 'last', function(task)
  for domain in pairs(task:cache_get('roost_required_signers') or {}) do
    roost.require_signature(task, domain)
  end
end)
