layer_sources += files(
  'fe_managesieve.c',
  'sieve_link.c',
)
