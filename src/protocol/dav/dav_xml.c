#include "dav_xml.h"
