layer_sources += files(
  'cmd_move.c',
  'cmd_partition.c',
  'move_check.c',
  'move_jobs.c',
  'survey.c',
)
