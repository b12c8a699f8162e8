layer_sources += files(
  'sieve_remote.c',
  'verb_sieve.c',
  'verb_sieve_audit.c',
  'verb_sieve_list.c',
)
