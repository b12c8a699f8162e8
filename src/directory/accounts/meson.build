layer_sources += files(
  'dir_accounts.c',
  'dir_admission.c',
  'dir_contests.c',
  'dir_events.c',
  'dir_inbox_scan.c',
  'dir_inboxes.c',
  'dir_job_sync.c',
  'dir_lost_moves.c',
  'dir_site.c',
  'inbox_plan.c',
  'job_log.c',
)
