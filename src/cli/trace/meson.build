layer_sources += files(
  'cmd_trace.c',
  'story_follow.c',
  'story_hosts.c',
  'story_print.c',
)
