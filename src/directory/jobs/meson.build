layer_sources += files(
  'dir_job_guard.c',
  'dir_jobs.c',
  'dir_moves.c',
  'dir_moves_foreign.c',
)
