layer_sources += files(
  'cmd_recording.c',
  'cmd_trace.c',
  'story_follow.c',
  'story_hosts.c',
  'story_http.c',
  'story_legacy.c',
  'story_mta.c',
  'story_print.c',
)
