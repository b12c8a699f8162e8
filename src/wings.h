/* wings.h - the wings are JMAP, DAV and the site. The daemons work without them. */
#ifndef ROOST_WINGS_H
#define ROOST_WINGS_H

/* Pass the wings to the daemons. Call it once, before a daemon is run or examined. */
void wings_install(void);

#endif
