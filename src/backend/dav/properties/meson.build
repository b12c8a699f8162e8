layer_sources += files(
  'calendar_settings.c',
)
