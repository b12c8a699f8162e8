layer_sources += files('runner.c')
