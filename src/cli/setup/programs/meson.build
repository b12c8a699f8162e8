layer_sources += files(
  'program_start.c',
  'program_table.c',
  'program_templates.c',
)
setup_files = files(
  'files/mta-sts.settings',
  'files/postfix-relay.settings',
  'files/postfix-smarthost.settings',
  'files/postfix.settings',
  'files/redis.settings',
  'files/rspamd-bayes.lua',
  'files/rspamd-classifier-bayes.conf',
  'files/rspamd-incoming.lua',
  'files/rspamd-load.lua',
  'files/rspamd-options.conf',
  'files/rspamd-redis-unit.conf',
  'files/rspamd-resolver.conf',
  'files/rspamd-roost.lua',
  'files/rspamd-statistics-group.conf',
  'files/rspamd-unit.conf',
  'files/rspamd-worker-controller.conf',
  'files/rspamd-worker-normal.conf',
  'files/rspamd-worker-proxy.conf',
  'files/unbound.settings',
)
setup_files_c = custom_target(input: setup_files, output: 'setup_files.c', capture: true,
  command: [embed_files, 'setup_files', 'files', '@INPUT@'])
layer_deps += declare_dependency(link_with: static_library('roost_setup_files', setup_files_c, include_directories: '../../../base'))
