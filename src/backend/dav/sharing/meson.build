layer_sources += files(
  'calendar_feed.c',
  'sharing.c',
)
