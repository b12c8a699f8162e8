/* wings.c - lists the wings of each daemon. */
#include "wings.h"

#include "backend.h"
#include "frontend.h"

static const struct backend_wing *const backend_wings[] = { &backend_jmap_wing, &backend_dav_wing, NULL };
static const struct fe_part *const frontend_wings[] = { &fe_jmap_wing, &fe_dav_wing, &fe_site_wing, NULL };

void wings_install(void)
{
	backend_set_wings(backend_wings);
	frontend_set_wings(frontend_wings);
}
