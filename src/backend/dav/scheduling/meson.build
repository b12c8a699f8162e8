layer_sources += files(
  'schedule_adopt.c',
  'meeting_sweep.c',
  'schedule_busy.c',
  'schedule_calendar.c',
  'schedule_change.c',
  'schedule_import.c',
  'schedule_inbox.c',
  'schedule_leaver.c',
  'schedule_receive.c',
  'schedule_sender.c',
  'schedule_restore.c',
  'scheduler.c',
)
