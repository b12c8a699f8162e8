/* view_quotas.h - lists the quota roots of a view. */
#ifndef ROOST_STORE_VIEW_VIEW_QUOTAS_H
#define ROOST_STORE_VIEW_VIEW_QUOTAS_H

#include "store_view.h"

/* Set *ROOT_R, which V lends, to the first quota root from FROM on in any partition. It is empty if there is none.
 * False: the index cannot be read. */
bool store_view_next_quota_root(struct store_view *v, struct bytes from, struct bytes *root_r);

#endif
