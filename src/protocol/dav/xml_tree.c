#include "xml_tree.h"
