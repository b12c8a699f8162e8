layer_sources += files(
  'command_table.c',
)
layer_deps = [dep_jansson]
layer_deps += [dep_ssl]
layer_dirs = ['archive', 'audit', 'backup', 'collections', 'command', 'config', 'domains', 'export', 'import', 'local', 'migration', 'move', 'queue', 'remote', 'repository', 'restore', 'servers', 'setup', 'setup/programs', 'setup/site', 'sharing', 'sieve', 'status', 'store', 'trace', 'undelete', 'users']
