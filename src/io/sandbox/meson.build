layer_sources += files(
  'launcher.c',
  'sandbox.c',
  'sandbox_calls.c',
  'sandbox_files.c',
  'sandbox_roles.c',
)
layer_deps = [dep_seccomp]
