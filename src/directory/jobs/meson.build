layer_sources += files(
  'dir_jobs.c',
  'dir_moves.c',
  'dir_moves_foreign.c',
)
