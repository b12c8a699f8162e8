# The layers, from the ground up. Each is a static library that gets only the include directories of the layers it may use, so an
# upward include does not compile. A layer's name is the last part of its path.
#
# Each folder's meson.build adds its files to layer_sources. A layer's own meson.build also sets layer_deps (external libraries) and
# layer_dirs (its sub-folders) where it needs them, and layer_private_dirs for folders of headers that its users must not see.
#
# A layer without sources stands for the layers that it uses: its users get their include directories.
#
# A part of one of divided_layers is named by its complete path, and its users may also use everything that it may use.
divided_layers = ['mail', 'backend', 'frontend', 'directory', 'cli']
layer_uses = {
  'base': [],
  'protocol/mime': ['base'],
  'protocol/names': ['base'],
  'protocol/search': ['base'],
  'protocol/imap': ['base', 'mime', 'names', 'search'],
  'protocol/sieve': ['base', 'mime'],
  'protocol/lmtp': ['base', 'mime'],
  'protocol/mta': ['base'],
  'protocol/postfix': ['base'],
  'protocol/pop3': ['base'],
  'protocol/managesieve': ['base'],
  'protocol/mupdate': ['base'],
  'protocol/csync': ['base'],
  'protocol/autoconfig': ['base'],
  'protocol/http': ['base'],
  'protocol/jmap': ['base', 'mime', 'names', 'search'],
  'protocol/call': ['base', 'imap'],
  'protocol/dav': ['base', 'mime', 'names', 'search', 'http', 'jmap'],
  'io/net': ['base'],
  'io/sandbox': ['base', 'net'],
  'io/kv': ['base'],
  'io/fulltext': ['base', 'mime'],
  'io/client': ['base', 'imap', 'lmtp', 'http', 'net'],
  'io/etcd': ['base', 'client'],
  'io/objects': ['base', 'http', 'client'],
  'access/channel': ['base', 'net'],
  'access/auth': ['base'],
  'access/registry': ['base', 'kv'],
  'access/runner': ['base', 'net', 'registry'],
  'access/accounts': ['base', 'mime', 'names', 'net', 'registry', 'runner'],
  'access/groups': ['base', 'names', 'registry', 'accounts', 'channel'],
  'access/grants': ['base', 'names', 'kv'],
  'access/audit': ['base', 'net', 'auth', 'registry', 'runner', 'accounts', 'channel'],
  'access/tokens': ['base', 'objects', 'auth', 'registry', 'runner', 'accounts', 'audit', 'names'],
  'access/sending': ['base', 'names', 'auth', 'registry', 'runner', 'accounts'],
  'access/verdict': ['base', 'mime', 'names', 'net', 'registry', 'accounts'],
  'access/sources': ['base', 'names', 'net', 'auth', 'groups', 'registry', 'accounts', 'audit', 'channel'],
  'access/login': ['base', 'names', 'net', 'http', 'client', 'auth', 'groups', 'registry', 'accounts', 'audit', 'sources', 'tokens', 'channel'],
  'observe/health': ['base'],
  'observe/trace': ['base', 'mime', 'postfix'],
  'observe/events': ['base', 'names', 'net', 'client'],
  'observe/admin': ['base', 'mime', 'health', 'net', 'client', 'registry', 'accounts'],
  'daemon/peer': ['base', 'sandbox', 'names', 'imap', 'mupdate', 'net', 'client', 'auth', 'registry', 'accounts', 'tokens'],
  'daemon/session': ['base', 'names', 'search', 'imap', 'mime', 'lmtp', 'pop3', 'managesieve', 'sieve', 'net', 'auth', 'login', 'registry', 'accounts', 'audit', 'sources'],
  'daemon/http_server': ['base', 'http', 'net', 'auth', 'registry', 'login', 'channel'],
  'daemon/role': ['base', 'sandbox', 'trace', 'health', 'names', 'imap', 'mupdate', 'net', 'kv', 'http', 'client', 'objects', 'events', 'auth', 'groups', 'login', 'session', 'http_server', 'peer', 'admin', 'registry', 'runner', 'accounts', 'audit', 'sending', 'sources', 'postfix', 'tokens'],
  'engine/replica': ['base'],
  'engine/store/common': ['base', 'names'],
  'engine/store/journal': ['base', 'common'],
  'engine/store/pack': ['base', 'kv', 'common'],
  'engine/store/archive': ['base', 'objects', 'common'],
  'engine/store/index': ['base', 'names', 'mupdate', 'kv', 'grants', 'common'],
  'engine/store/entries': ['base', 'names', 'kv', 'common', 'journal', 'index'],
  'engine/store/core': ['base', 'mime', 'names', 'kv', 'common', 'journal', 'pack', 'archive', 'index', 'entries'],
  'engine/store/changes': ['base', 'names', 'kv', 'common', 'journal', 'pack', 'index', 'entries', 'core'],
  'engine/store/view': ['base', 'names', 'mupdate', 'kv', 'grants', 'common', 'journal', 'pack', 'index', 'entries', 'core'],
  'engine/store/body': ['base', 'kv', 'common', 'journal', 'pack', 'archive', 'index', 'entries', 'core', 'view'],
  'engine/store/transfer': ['base', 'mime', 'names', 'kv', 'common', 'journal', 'pack', 'objects', 'archive', 'index', 'entries', 'core', 'view', 'body'],
  'engine/store/salvage': ['base', 'names', 'kv', 'common', 'journal', 'pack', 'archive', 'index', 'entries', 'core', 'changes', 'view', 'body', 'transfer'],
  'engine/store/open': ['base', 'kv', 'common', 'journal', 'pack', 'index', 'entries', 'core', 'changes', 'view', 'transfer', 'salvage'],
  'engine/store/tool': ['base', 'names', 'kv', 'common', 'journal', 'pack', 'objects', 'archive', 'index', 'entries', 'core', 'changes', 'view', 'transfer', 'salvage', 'open'],
  'engine/store/backup': ['base', 'names', 'kv', 'common', 'journal', 'pack', 'index', 'entries', 'core', 'changes', 'view', 'transfer', 'salvage', 'open', 'tool'],
  'engine/store/repository': ['base', 'names', 'kv', 'common', 'journal', 'pack', 'objects', 'archive', 'index', 'entries', 'core', 'changes', 'view', 'transfer', 'salvage', 'open', 'tool', 'backup'],
  # The journal, the packs, the index and the entries are not visible outside the store.
  'engine/store': ['common', 'archive', 'core', 'changes', 'view', 'body', 'transfer', 'salvage', 'open', 'tool', 'backup', 'repository'],
  'engine/imported': ['base', 'mime', 'names', 'csync', 'store'],
  'engine/member': ['base', 'mime', 'trace', 'names', 'mupdate', 'replica', 'net', 'auth', 'objects', 'store', 'peer', 'registry', 'accounts'],
  'engine/converter': ['base', 'sandbox', 'mime', 'store'],
  'engine/indexer': ['base', 'mime', 'fulltext', 'store', 'converter'],
  'mail': ['base', 'trace', 'mime', 'names', 'search', 'mupdate', 'net', 'auth', 'store', 'peer', 'member', 'fulltext', 'converter', 'indexer', 'registry', 'accounts'],
  'mail/collections': ['base', 'mime', 'names', 'search', 'mupdate', 'net', 'auth', 'store', 'peer', 'member', 'registry', 'accounts', 'mail', 'dav'],

  'backend/core': ['base', 'trace', 'mime', 'names', 'search', 'imap', 'sieve', 'lmtp', 'pop3', 'managesieve', 'call', 'http', 'mupdate', 'csync', 'net', 'client', 'auth', 'groups', 'login', 'session', 'fulltext', 'store', 'imported', 'peer', 'admin', 'role', 'member', 'converter', 'indexer', 'mail', 'registry', 'runner', 'accounts', 'audit', 'sending', 'sources', 'tokens', 'postfix'],
  'backend/background': ['backend/core'],
  'backend/call': ['backend/core'],
  'backend/queue': ['backend/background'],
  'backend/addresses': ['backend/background'],
  'backend/departure': ['backend/background'],
  'backend/accounts': ['backend/departure'],
  'backend/outbox': ['sandbox', 'backend/queue', 'backend/addresses', 'backend/accounts'],
  'backend/delivery': ['verdict', 'backend/outbox'],
  'backend/move': ['backend/outbox'],
  'backend/cyrus': ['backend/delivery', 'backend/move'],
  'backend/upkeep': ['backend/addresses'],
  'backend/managesieve': ['backend/delivery'],
  'backend/admin': ['backend/call', 'backend/cyrus'],
  'backend/lmtp': ['backend/delivery'],
  'backend/pop3': ['backend/accounts'],
  'backend/imap': ['backend/call', 'backend/cyrus'],
  'backend': ['backend/upkeep', 'backend/managesieve', 'backend/admin', 'backend/lmtp', 'backend/pop3', 'backend/imap'],
  'backend/jmap': ['jmap', 'mail/collections', 'backend/call', 'backend/managesieve'],
  'backend/dav': ['jmap', 'mail/collections', 'backend/call', 'backend/delivery'],

  'frontend/locations': ['base', 'names', 'mupdate', 'net', 'kv', 'grants', 'peer', 'registry', 'accounts', 'auth'],
  'frontend/core': ['trace', 'mime', 'search', 'imap', 'lmtp', 'pop3', 'managesieve', 'call', 'sieve', 'client', 'login', 'session', 'admin', 'role', 'runner', 'audit', 'sources', 'tokens', 'channel', 'groups', 'frontend/locations'],
  'frontend/outcomes': ['frontend/core'],
  'frontend/link': ['frontend/outcomes'],
  'frontend/accounts': ['frontend/core'],
  'frontend/imap': ['frontend/link'],
  'frontend/lmtp': ['mta', 'frontend/link'],
  'frontend/pop3': ['frontend/link'],
  'frontend/managesieve': ['frontend/link'],
  'frontend/login': ['frontend/imap'],
  'frontend': ['frontend/accounts', 'frontend/lmtp', 'frontend/pop3', 'frontend/managesieve', 'frontend/login'],
  'frontend/http': ['http', 'http_server', 'autoconfig', 'dav', 'frontend/core'],
  'frontend/call': ['jmap', 'frontend/link', 'frontend/http'],
  'frontend/jmap': ['frontend/call'],
  'frontend/dav': ['frontend/call'],
  'frontend/web': ['frontend/login', 'frontend/http'],
  'frontend/path': ['autoconfig', 'frontend/lmtp'],
  'frontend/mta': ['verdict', 'frontend/path'],
  'frontend/policy': ['sending', 'frontend/mta'],
  'frontend/queue': ['mta', 'postfix', 'frontend/core'],
  'frontend/site': ['frontend/web', 'frontend/policy', 'frontend/queue'],

  'directory/records': ['base', 'names', 'mupdate', 'replica', 'net', 'auth', 'kv', 'grants', 'client', 'peer', 'registry', 'runner', 'accounts'],
  'directory/etcd': ['etcd', 'admin', 'login', 'role', 'directory/records'],
  'directory/conversion': ['directory/etcd'],
  'directory/session': ['http', 'tokens', 'sources', 'directory/etcd'],
  'directory/accounts': ['directory/session'],
  'directory/jobs': ['directory/accounts'],
  'directory': ['directory/conversion', 'directory/jobs'],

  'cli/remote': ['base', 'sandbox', 'autoconfig', 'trace', 'health', 'admin', 'mime', 'names', 'search', 'imap', 'sieve', 'managesieve', 'mupdate', 'csync', 'net', 'http', 'client', 'auth', 'objects', 'store', 'imported', 'peer', 'registry', 'accounts', 'audit', 'sending', 'sources', 'tokens', 'call', 'postfix', 'mta'],
  'cli/command': ['cli/remote'],
  'cli/audit': ['cli/command'],
  'cli/config': ['cli/command'],
  'cli/local': ['cli/command'],
  'cli/move': ['cli/command'],
  'cli/queue': ['cli/command'],
  'cli/sieve': ['cli/command'],
  'cli/status': ['cli/command', 'login'],
  'cli/store': ['cli/command'],
  'cli/trace': ['cli/command'],
  'cli/domains': ['cli/move'],
  'cli/sharing': ['cli/domains'],
  'cli/users': ['cli/sharing', 'cli/queue', 'cli/sieve', 'cli/status'],
  'cli/rules': ['verdict', 'cli/trace', 'cli/users'],
  'cli/site_import': ['cli/users', 'frontend/lmtp'],
  'cli/servers': ['cli/config', 'cli/domains', 'cli/store'],
  'cli/archive': ['cli/status'],
  'cli/repository': ['cli/archive', 'cli/store'],
  'cli/backup': ['cli/repository'],
  # These also handle calendars and contacts, or the site.
  'cli/collections': ['dav', 'cli/command'],
  'cli/export': ['cli/collections'],
  'cli/import': ['cli/export', 'cli/users', 'frontend/lmtp'],
  'cli/migration': ['cli/import'],
  'cli/restore': ['dav', 'cli/repository'],
  'cli/undelete': ['cli/collections', 'cli/move', 'cli/store'],
  'cli/setup': ['mta', 'cli/domains', 'cli/local', 'cli/queue'],
  'cli': ['cli/audit', 'cli/rules', 'cli/sharing', 'cli/site_import', 'cli/servers', 'cli/backup', 'cli/migration', 'cli/restore', 'cli/undelete', 'cli/setup'],

  'api': ['base', 'kv', 'autoconfig', 'trace', 'health', 'admin', 'mime', 'names', 'search', 'imap', 'sieve', 'managesieve', 'mupdate', 'csync', 'net', 'http', 'client', 'auth', 'objects', 'store', 'imported', 'peer', 'registry', 'accounts', 'audit', 'sources', 'tokens', 'verdict', 'cli/users', 'cli/undelete', 'cli', 'dav', 'postfix'],
}

# The layers that supply the rows of wings.c. No layer of a daemon's core uses them.
wing_layers = ['backend/jmap', 'backend/dav', 'frontend/jmap', 'frontend/dav', 'frontend/site']

embed_files = find_program('embed-files')
group_sources = find_program('group-sources')
subdir('web')

layer_dirs_of = {}
layer_visible_dirs_of = {}
layer_dep_of = {}
layer_passes_on = {}
foreach path, direct_uses : layer_uses
  is_part = path.contains('/') and path.split('/')[0] in divided_layers
  name = is_part ? path : path.split('/')[-1]
  uses = []
  foreach direct : direct_uses
    foreach u : layer_passes_on.get(direct, []) + [direct]
      uses += u in uses ? [] : [u]
    endforeach
  endforeach
  if is_part
    layer_passes_on += { name: uses }
  endif
  layer_sources = []
  layer_deps = []
  layer_dirs = []
  layer_private_dirs = []
  subdir(path)
  dirs = [include_directories(path)]
  foreach d : layer_dirs
    subdir(path / d)
    dirs += include_directories(path / d)
  endforeach
  used_deps = []
  used_dirs = []
  dirs_seen_by_used = []
  foreach u : uses
    used_dirs += layer_dirs_of[u]
    used_deps += u in direct_uses ? layer_dep_of[u] : []
    dirs_seen_by_used += layer_visible_dirs_of[u]
  endforeach
  if layer_sources.length() == 0
    layer_dirs_of += { name: used_dirs }
    layer_visible_dirs_of += { name: dirs_seen_by_used }
    layer_dep_of += { name: declare_dependency(dependencies: used_deps) }
    continue
  endif
  layer_dirs_of += { name: dirs }
  foreach d : layer_private_dirs
    dirs += include_directories(path / d)
  endforeach
  # Tests of an unoptimized build would spend most of their time in these layers.
  is_hot = name in ['base', 'mime', 'mupdate', 'trace'] + (get_option('b_sanitize').contains('address') ? ['kv', 'fulltext', 'common', 'index'] : [])
  # These administer a site, and mostly wait for disks and peers. At level 1, they compile in two thirds of the time.
  is_cold = path.startswith('cli') or name in ['api', 'health', 'tool', 'backend/accounts', 'backend/admin', 'backend/cyrus']
  options = get_option('grouped') and { '0': is_hot, '2': is_cold }.get(get_option('optimization'), false) ? ['optimization=1'] : []
  if get_option('grouped')
    # The groups are formed during the build, so that an edit needs no new configuration. The spare ones are for conflicting names.
    groups = []
    foreach number : range(layer_sources.length() / 10 + 3)
      groups += number < layer_sources.length() ? ['@0@-@1@.c'.format(name.underscorify(), number)] : []
    endforeach
    layer_sources = custom_target(input: layer_sources, output: groups, command: [group_sources, '@OUTPUT@', '--', '@INPUT@'])
  endif
  lib = static_library('roost_' + name.underscorify(), layer_sources,
    include_directories: dirs + used_dirs,
    implicit_include_directories: false,
    override_options: options,
    dependencies: layer_deps + used_deps + [dep_threads])
  layer_visible_dirs_of += { name: dirs + used_dirs }
  # What a user of this layer links with; include directories are not passed on.
  layer_dep_of += { name: declare_dependency(link_with: lib, dependencies: layer_deps + used_deps + [dep_threads]) }
endforeach

role_dirs = []
role_deps = []
foreach name : ['base', 'http', 'net', 'registry', 'accounts', 'peer', 'role', 'directory', 'directory/etcd', 'directory/conversion', 'backend', 'frontend', 'cli/command', 'cli/repository', 'api']
  role_dirs += layer_dirs_of[name]
endforeach
foreach name : ['directory', 'backend', 'frontend', 'cli', 'api']
  role_deps += layer_dep_of[name]
endforeach
wing_dirs = []
foreach name : wing_layers
  wing_dirs += layer_dirs_of[name]
  role_deps += layer_dep_of[name]
endforeach
wings = static_library('roost_wings', 'wings.c', include_directories: role_dirs + wing_dirs, dependencies: role_deps)
role_deps += declare_dependency(link_with: wings)
roost = executable('roost', 'main.c', include_directories: role_dirs, dependencies: role_deps, install: true)
