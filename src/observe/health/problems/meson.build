layer_sources += files('problem_kind.c')
