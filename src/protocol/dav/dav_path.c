#include "dav_path.h"
