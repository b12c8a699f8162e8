layer_sources += files(
  'event_json.c',
  'event_post.c',
  'event_sender.c',
  'events.c',
)
layer_deps = [dep_jansson]
