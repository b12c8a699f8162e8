/* view_quotas.h - lists the quota roots of a view, and reads their limits of annotations. */
#ifndef ROOST_STORE_VIEW_VIEW_QUOTAS_H
#define ROOST_STORE_VIEW_VIEW_QUOTAS_H

#include "store_view.h"

/* Set *ROOT_R, which V lends, to the first quota root from FROM on in any partition. It is empty if there is none.
 * False: the index cannot be read. */
bool store_view_next_quota_root(struct store_view *v, struct bytes from, struct bytes *root_r);
/* Add QUOTA_ANNOTATIONS to Q, which store_view_quota_of() has returned. OK or FAILED. */
enum store_result store_view_annotation_quota(struct store_view *v, struct quota *q, struct fault *why);
/* store_view_quota(), followed by that. */
enum store_result store_view_complete_quota(struct store_view *v, struct bytes root, struct quota *q_r,
                                            struct fault *why);

#endif
