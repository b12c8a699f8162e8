layer_sources += files(
  'installed.c',
)
layer_deps = [dep_jansson]
layer_deps += [dep_ssl]
layer_dirs = ['archive', 'audit', 'backup', 'collections', 'command', 'compare', 'domains', 'export', 'import', 'local', 'move', 'queue', 'remote', 'repository', 'servers', 'setup', 'setup/programs', 'setup/site', 'sharing', 'sieve', 'status', 'store', 'trace', 'users']
