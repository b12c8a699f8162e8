/* wings.c - lists the wings of each daemon. */
#include "wings.h"

void wings_install(void)
{
}
