# Each folder is a layer of its own: see src/meson.build.
