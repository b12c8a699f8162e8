/* wings.c - lists the wings of each daemon. */
#include "wings.h"

#include "frontend.h"

static const struct fe_part *const frontend_wings[] = { &fe_jmap_wing, &fe_dav_wing, &fe_site_wing, NULL };

void wings_install(void)
{
	frontend_set_wings(frontend_wings);
}
