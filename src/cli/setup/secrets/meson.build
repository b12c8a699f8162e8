layer_sources += files(
  'cmd_new_secrets.c',
  'rotation_advice.c',
  'rotation_files.c',
  'rotation_host.c',
  'rotation_plan_key.c',
  'rotation_registry.c',
  'rotation_state.c',
)
