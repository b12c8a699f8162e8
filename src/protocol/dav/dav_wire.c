#include "dav_wire.h"
