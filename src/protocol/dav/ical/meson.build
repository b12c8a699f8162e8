layer_sources += files(
  'ical_busy.c',
  'ical_cyrus.c',
  'ical_examine.c',
  'ical_file.c',
  'ical_filter.c',
  'ical_instances.c',
  'ical_moment.c',
  'ical_rule_expand.c',
  'ical_rule_read.c',
  'ical_series.c',
  'ical_shape.c',
  'ical_time.c',
  'ical_tzif.c',
  'ical_windows_zones.c',
  'ical_zone.c',
)
layer_sources += dep_ical.found() ? files('ical_library.c') : files('ical_no_library.c')
