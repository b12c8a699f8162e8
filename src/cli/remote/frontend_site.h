/* frontend_site.h - finds the names and ports by which clients reach the site, which only frontends know. Blocks. */
#ifndef ROOST_CLI_FRONTEND_SITE_H
#define ROOST_CLI_FRONTEND_SITE_H

#include "arena.h"
#include "public_site.h"

/* Read CONFIG if it is a frontend's, and otherwise ask a frontend. *SITE_R borrows from CONFIG and ARENA. */
bool frontend_site_find(const struct config *config, struct arena *arena, struct public_site *site_r,
                        struct fault *why);

#endif
