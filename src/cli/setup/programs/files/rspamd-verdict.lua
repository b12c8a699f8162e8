-- From `roost setup`: the module `roost-verdict`, which sends the facts about a message to the frontend.
-- The frontend applies the rules of the site, the domains and the users, and records its decision in the trace.

local roost = require 'roost'
local rspamd_util = require 'rspamd_util'

local verdict = {}

local MAX_PAGE_BYTES = 8000 -- a request can have 8192, with the map's name and a flag
local MAX_PAGE_RECIPIENTS = 50
local DEADLINE_S = 28 -- of the 30 that worker-proxy.inc gives a message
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

-- Divides the recipients among pages. Each has a `request` with all facts, and the `addresses` that it names.
local function write_pages(task, facts)
  local head = ''
  for name, value in pairs(facts) do
    head = head .. (value and request_line(name, value) or '')
  end
  local page = { request = head, addresses = {} }
  local pages = { page }
  for _, recipient in ipairs(task:get_recipients { 'smtp', 'orig' } or {}) do
    local address = recipient.addr or ''
    local line = request_line('to', address)
    if #page.addresses == MAX_PAGE_RECIPIENTS or #page.request + #line > MAX_PAGE_BYTES then
      page = { request = head, addresses = {} }
      table.insert(pages, page)
    end
    page.request = page.request .. line
    table.insert(page.addresses, address)
  end
  return pages
end

-- Calls CALLBACK with the first word of the answer, and the rest. FLAG is a further line, or nil.
-- Rspamd defers a message that runs out of time, but refuses it if its score is high. That request must fail earlier.
local function ask_page(task, page, flag, callback)
  local request = page.request .. (flag and request_line(flag, true) or '')
  local options = {}
  if task:get_metric_action() == 'reject' then
    options.timeout = task:get_timeval(true) + DEADLINE_S - rspamd_util.get_time()
    if options.timeout <= 0 then
      return roost.defer(task, 'The mail filter has run out of time; try again later')
    end
  end
  roost.lookup(task, 'verdict', request, function(value) callback(assert(value):match('^(%l+) ?(.*)$')) end, options)
end

-- Calls CALLBACK with whether any page accepts the message. The trace records nothing of this.
local function with_acceptance(task, pages, callback)
  local function try(index)
    if index > #pages then
      return callback(false)
    end
    ask_page(task, pages[index], 'trial', function(action)
      if action ~= 'refuse' then
        return callback(true)
      end
      try(index + 1)
    end)
  end
  try(1)
end

local function add_to_answer(answer, page, action, rest)
  if action == 'refuse' then
    answer.is_refused = true
    answer.text = answer.text or rest:match('.+')
    return
  end
  answer.has_accepting_page = true
  answer.is_allowed = answer.is_allowed and action == 'allow'
  answer.is_local = answer.is_local or rest:find('local') ~= nil
  for sign, position in rest:gmatch('([+-])(%d+)') do
    answer.may_forward[page.addresses[tonumber(position)]] = sign == '+'
  end
end

-- Calls CALLBACK with the sum of all pages' answers, which is a refusal if any page refuses.
local function with_answer(task, pages, flag, callback)
  local answer = { is_allowed = true, may_forward = {} }
  local function ask(index)
    if index > #pages then
      return callback(answer)
    end
    ask_page(task, pages[index], flag, function(action, rest)
      add_to_answer(answer, pages[index], action, rest)
      ask(index + 1)
    end)
  end
  ask(1)
end

-- Calls CALLBACK with a table. After `is_refused` it may have the reply's `text`. Otherwise `is_allowed` means that all
-- recipients allow the sender, and `is_local` that one is the site's. `may_forward` has true or false for each recipient
-- whose forwarding a rule decides.
function verdict.ask(task, facts, callback)
  local pages = write_pages(task, facts)
  if #pages == 1 or not facts.incoming then
    return with_answer(task, pages, nil, callback)
  end
  -- Incoming mail is refused only if all pages refuse it, and each page needs that outcome for the trace.
  with_acceptance(task, pages, function(is_accepted)
    with_answer(task, pages, is_accepted and 'accepted' or nil, function(answer)
      if answer.is_refused and answer.has_accepting_page then -- a rule has just changed, or the frontend is older
        return roost.defer(task, 'The rules of the mail system are changing; try again later')
      end
      callback(answer)
    end)
  end)
end

return verdict
