layer_sources += files(
  'schedule_adopt.c',
  'schedule_busy.c',
  'schedule_change.c',
  'schedule_import.c',
  'schedule_inbox.c',
  'schedule_receive.c',
  'schedule_sender.c',
  'scheduler.c',
)
