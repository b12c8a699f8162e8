layer_sources += files(
  'calendar_feed.c',
  'share_methods.c',
  'sharing.c',
)
