layer_sources += files(
  'dir_change_job.c',
  'dir_change_move.c',
  'dir_jobs.c',
  'dir_moves.c',
  'dir_moves_foreign.c',
  'job_record.c',
)
