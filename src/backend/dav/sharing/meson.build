layer_sources += files(
  'calendar_feed.c',
  'guest_alarms.c',
  'share_methods.c',
  'sharing.c',
)
