layer_sources += files(
  'move_check.c',
  'move_jobs.c',
  'survey.c',
  'verb_move.c',
  'verb_partition.c',
)
