/* store_salvage.h - putting aside what only a lost master had, at the store's opening. */
#ifndef ROOST_STORE_SALVAGE_STORE_SALVAGE_H
#define ROOST_STORE_SALVAGE_STORE_SALVAGE_H

#include <stdbool.h>

struct fault;
struct store;

/* Go on with what a crash has interrupted. */
bool store_salvage_resume(struct store *s, struct fault *why);

#endif
