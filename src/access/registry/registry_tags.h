/* registry_tags.h - for callers that have a better way than registry_list_tagged() when that would read all records. */
#ifndef ROOST_REGISTRY_REGISTRY_TAGS_H
#define ROOST_REGISTRY_REGISTRY_TAGS_H

#include "registry_txn.h"

/* Whether T certainly has the index of tags. A daemon that fetches records on demand lacks it. */
bool registry_has_tags(struct registry_txn *t);

#endif
