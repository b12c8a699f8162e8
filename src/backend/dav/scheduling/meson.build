layer_sources += files(
  'schedule_busy.c',
  'schedule_change.c',
  'schedule_inbox.c',
  'schedule_receive.c',
  'scheduler.c',
)
