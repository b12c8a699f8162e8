layer_sources += files(
  'story_follow.c',
  'story_hosts.c',
  'story_print.c',
  'verb_trace.c',
)
