/* fe_jmap_copy.h - Email/copy, ContactCard/copy and Blob/copy. Their two accounts can be on different servers. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_COPY_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_COPY_H

#include "fe_jmap.h"

fe_jmap_method_fn fe_jmap_copy_emails, fe_jmap_copy_cards, fe_jmap_copy_blobs;

#endif
