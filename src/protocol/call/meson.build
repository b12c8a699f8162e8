layer_sources += files(
  'call_wire.c',
)
layer_deps = [dep_jansson]
