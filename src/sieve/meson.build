layer_sources = files()
