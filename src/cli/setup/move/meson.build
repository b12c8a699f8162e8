layer_sources += files(
  'site_move_advice.c',
  'site_move_checks.c',
  'site_move_names.c',
  'site_move_steps.c',
)
