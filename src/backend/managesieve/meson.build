layer_sources += files(
  'managesieve_scripts.c',
  'managesieve_session.c',
)
