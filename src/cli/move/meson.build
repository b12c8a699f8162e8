layer_sources += files(
  'cmd_drain.c',
  'cmd_gather.c',
  'cmd_move.c',
  'cmd_partition.c',
  'drained_servers.c',
  'kept_mail.c',
  'move_check.c',
  'move_jobs.c',
  'survey.c',
  'user_gather.c',
  'user_job.c',
)
