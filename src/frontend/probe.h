/* probe.h - a master that the directory has lost is asked whether it lives. It may be frozen, and nobody takes over, as
 * where it is alone: then its clients are not to wait for ever. Or it only cannot reach the directory, and goes on
 * serving. Private to frontend/, on the home loop. */
#ifndef ROOST_FRONTEND_PROBE_H
#define ROOST_FRONTEND_PROBE_H

#include "frontend_private.h"

/* The directory has lost SERVER's master. Until it is back the master is asked again and again; locations_set_silent()
 * and fe_links_check_master() follow when that shows something new. */
void probe_begin(struct frontend *fe, struct bytes server);
void probes_stop(struct frontend *fe);

#endif
