# The layers. A folder is a static library that is given only the include directories of the layers it may use, so that
# an upward include does not compile. Order: from the ground up.
#
# Each folder's meson.build sets layer_sources and, where it needs them, layer_deps (vendor libraries) and layer_dirs
# (its own sub-folders).
layer_uses = {
  'base': [],
  'mime': ['base'],
  'imap': ['base', 'mime'],
  'sieve': ['base', 'mime'],
  'trace': ['base', 'mime'],
  'lmtp': ['base'],
  'pop3': ['base'],
  'managesieve': ['base'],
  'mupdate': ['base'],
  'csync': ['base'],
  'replica': ['base'],
  'health': ['base'],
  'kv': ['base'],
  'fulltext': ['base'],
  'grants': ['base', 'imap', 'kv'],
  'net': ['base'],
  'auth': ['base'],
  'admin': ['base', 'health', 'net'],
  'etcd': ['base'],
  'events': ['base', 'imap', 'net'],
  'groups': ['base', 'imap'],
  'login': ['base', 'imap', 'net', 'auth', 'groups'],
  'session': ['base', 'imap', 'mime', 'lmtp', 'pop3', 'managesieve', 'sieve', 'net', 'auth', 'login'],
  'store': ['base', 'mime', 'imap', 'csync', 'kv', 'grants'],
  'peer': ['base', 'imap', 'mupdate', 'net', 'auth'],
  'role': ['base', 'trace', 'health', 'imap', 'mupdate', 'net', 'events', 'auth', 'groups', 'login', 'session', 'peer', 'admin'],
  'directory': ['base', 'mupdate', 'replica', 'net', 'auth', 'login', 'kv', 'admin', 'etcd', 'peer', 'role'],
  'member': ['base', 'mime', 'trace', 'imap', 'mupdate', 'replica', 'net', 'auth', 'store', 'peer'],
  'indexer': ['base', 'mime', 'fulltext', 'store'],
  'backend': ['base', 'trace', 'mime', 'imap', 'sieve', 'lmtp', 'pop3', 'managesieve', 'mupdate', 'csync', 'net', 'auth', 'groups', 'login', 'session', 'fulltext', 'store', 'peer', 'admin', 'role', 'member', 'indexer'],
  'frontend': ['base', 'trace', 'imap', 'lmtp', 'pop3', 'managesieve', 'sieve', 'mupdate', 'net', 'auth', 'login', 'session', 'kv', 'grants', 'peer', 'admin', 'role'],
  'verbs': ['base', 'trace', 'health', 'admin', 'mime', 'imap', 'sieve', 'managesieve', 'mupdate', 'csync', 'net', 'auth', 'store', 'peer'],
}

if meson.get_compiler('c').sizeof('size_t') < 8
  error('roost maps its journal and index into memory, and needs a 64-bit system')
endif

layer_dirs_of = {}
layer_lib_of = {}
layer_dep_of = {}
foreach name, uses : layer_uses
  layer_sources = []
  layer_deps = []
  layer_dirs = []
  subdir(name)
  dirs = [include_directories(name)]
  foreach d : layer_dirs
    dirs += include_directories(name / d)
  endforeach
  layer_dirs_of += { name: dirs }
  used_deps = []
  used_dirs = []
  foreach u : uses
    used_dirs += layer_dirs_of[u]
    used_deps += layer_dep_of[u]
  endforeach
  if get_option('grouped')
    layer_sources = run_command(find_program('group-sources'), meson.current_build_dir() / 'grouped' / name, layer_sources, check: true).stdout().strip().split('\n')
  endif
  lib = static_library('roost_' + name, layer_sources,
    include_directories: dirs + used_dirs,
    implicit_include_directories: false,
    # Every octet passes through these small layers, so they are worth optimizing even in a quick build.
    override_options: get_option('grouped') and get_option('optimization') == '0' and name in ['base', 'mime', 'mupdate', 'trace'] ? ['optimization=1'] : [],
    dependencies: layer_deps + used_deps + [dep_threads])
  layer_lib_of += { name: lib }
  # What a user of this layer links with; include directories are not passed on.
  layer_dep_of += { name: declare_dependency(link_with: lib, dependencies: layer_deps + used_deps + [dep_threads]) }
endforeach

role_dirs = []
role_deps = []
foreach name : ['base', 'net', 'peer', 'directory', 'backend', 'frontend', 'verbs']
  role_dirs += layer_dirs_of[name]
endforeach
foreach name : ['directory', 'backend', 'frontend', 'verbs']
  role_deps += layer_dep_of[name]
endforeach
executable('roost', 'main.c', include_directories: role_dirs, dependencies: role_deps, install: true)
