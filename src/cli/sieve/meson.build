layer_sources += files(
  'cmd_sieve.c',
  'cmd_sieve_change.c',
  'cmd_sieve_list.c',
  'sieve_admin.c',
  'sieve_remote.c',
)
