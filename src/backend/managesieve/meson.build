layer_sources += files(
  'managesieve_global.c',
  'managesieve_scripts.c',
  'managesieve_session.c',
  'script_rules.c',
)
