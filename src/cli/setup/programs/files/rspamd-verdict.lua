-- From `roost setup`: the module `roost-verdict`, which sends the facts about a message to the frontend.
-- The frontend applies the rules of the site, the domains and the users, and records its decision in the trace.

local roost = require 'roost'

local verdict = {}

local MAX_REQUEST_BYTES = 8000
local MAX_RECIPIENTS = 50
local MAX_EXTENSIONS = 100
local EXTENSIONS_IN_A_LINE = 10
local MAX_SYMBOLS = 20
local MAX_FACT_BYTES = { extensions = 17 * MAX_EXTENSIONS, symbols = 800 }
local USUAL_FACT_BYTES = 320

-- A list that is too long becomes '*', which every rule on attachments refuses. No rule can name a number.
local function extensions_of(task)
  local kept = {}
  for _, extension in ipairs(task:cache_get('roost_attachment_kinds') or {}) do
    if not extension:find('^%d+$') then
      table.insert(kept, extension)
    end
  end
  if #kept > MAX_EXTENSIONS then
    return '*'
  end
  return #kept > 0 and table.concat(kept, ' ') or nil
end

local function first_address(task, kind)
  return ((task:get_from { kind, 'orig' } or {})[1] or {}).addr
end

-- The facts that every message has.
function verdict.facts(task)
  local ip = task:get_from_ip()
  return {
    queue = task:get_queue_id(),
    msgid = task:get_header('Message-ID'),
    from = first_address(task, 'smtp'),
    author = first_address(task, 'mime'),
    subject = task:get_header('Subject'),
    client = ip and ip:is_valid() and ip:to_string(),
    extensions = extensions_of(task),
    virus = task:cache_get('roost_virus'),
  }
end

-- The filter's rules that have changed the score, the heaviest first.
function verdict.symbols(task)
  local weighty, words = {}, {}
  for _, symbol in ipairs(task:get_symbols_all() or {}) do
    if math.abs(symbol.score) >= 0.05 then
      table.insert(weighty, symbol)
    end
  end
  table.sort(weighty, function(a, b)
    if math.abs(a.score) == math.abs(b.score) then
      return a.name < b.name
    end
    return math.abs(a.score) > math.abs(b.score)
  end)
  for i = 1, math.min(#weighty, MAX_SYMBOLS) do
    words[i] = string.format('%s(%.1f)', weighty[i].name, weighty[i].score)
  end
  return table.concat(words, ' ')
end

-- The body of X-Roost-Filter, from which the backends decide for each recipient.
function verdict.field(facts)
  local parts, count = {}, 0
  local has_findings = facts.incoming or facts.finding ~= nil
  if has_findings and facts.client and not facts.own_author then
    table.insert(parts, 'client=' .. facts.client)
  end
  if has_findings then
    table.insert(parts, 'finding=' .. (facts.finding or 'none'))
  end
  if facts.extensions then
    table.insert(parts, 'extensions=' .. facts.extensions:gsub(' ', function()
      count = count + 1
      return count % EXTENSIONS_IN_A_LINE == 0 and ' \n\t' or ' '
    end))
  end
  return table.concat(parts, '; ')
end

-- The finding and the client that X-Roost-Filter has from the message's arrival. Each may be nil.
function verdict.read_field(task)
  local field = (task:get_header('X-Roost-Filter') or ''):sub(1, USUAL_FACT_BYTES)
  local finding = field:match('finding=([%l_]+)')
  return finding ~= 'none' and finding or nil, field:match('client=([%x:.]+)')
end

local function request_line(name, value)
  local text = value == true and '' or value:sub(1, MAX_FACT_BYTES[name] or USUAL_FACT_BYTES):gsub('%c', ' ')
  return name .. ' ' .. text .. '\n'
end

-- A request may lack room for all recipients. The first one of each domain stands for that domain's rules, and only
-- the filter can stop an alias's forwarding, so these come first. The backends judge the other mailboxes in any case.
local function recipients_by_importance(task)
  local forwarders, has_domain = task:cache_get('roost_forwarders') or {}, {}
  local first, forwarding, others = {}, {}, {}
  for _, recipient in ipairs(task:get_recipients { 'smtp', 'orig' } or {}) do
    local address, domain = recipient.addr or '', (recipient.domain or ''):lower()
    if not has_domain[domain] then
      table.insert(first, address)
    else
      table.insert(forwarders[address] and forwarding or others, address)
    end
    has_domain[domain] = true
  end
  for _, group in ipairs { forwarding, others } do
    for _, address in ipairs(group) do
      table.insert(first, address)
    end
  end
  return first
end

-- Returns the request, and the recipients that it names.
local function write_request(task, facts)
  local request, named = '', {}
  for name, value in pairs(facts) do
    request = request .. (value and request_line(name, value) or '')
  end
  for _, address in ipairs(recipients_by_importance(task)) do
    local line = request_line('to', address)
    if #named == MAX_RECIPIENTS or #request + #line > MAX_REQUEST_BYTES then
      return request .. request_line('more', true), named
    end
    request = request .. line
    table.insert(named, address)
  end
  return request, named
end

-- Calls CALLBACK with a table. After `is_refused` it may have the reply's `text`. Otherwise `is_allowed` means that all
-- recipients allow the sender, and `is_local` that one is the site's. `may_forward` has true or false for each recipient
-- whose forwarding a rule decides.
function verdict.ask(task, facts, callback)
  local request, named = write_request(task, facts)
  roost.lookup(task, 'verdict', request, function(value)
    local action, rest = assert(value):match('^(%l+) ?(.*)$')
    if action == 'refuse' then
      return callback { is_refused = true, text = rest ~= '' and rest or nil }
    end
    local answer = { is_allowed = action == 'allow', is_local = rest:find('local') ~= nil, may_forward = {} }
    for sign, position in rest:gmatch('([+-])(%d+)') do
      answer.may_forward[named[tonumber(position)]] = sign == '+'
    end
    callback(answer)
  end)
end

return verdict
