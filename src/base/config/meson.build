layer_sources += files(
  'config.c',
  'config_cyrus.c',
  'config_cyrus_keys.c',
  'config_environment.c',
  'config_judge.c',
  'config_keys.c',
  'config_lines.c',
  'config_lists.c',
  'config_places.c',
  'config_typed.c',
  'config_value.c',
  'reload_state.c',
)
