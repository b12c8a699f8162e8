/* body_wait.h - lets another thread see that a blocking read waits for the archive. */
#ifndef ROOST_STORE_BODY_WAIT_H
#define ROOST_STORE_BODY_WAIT_H

#include <stdatomic.h>

/* From now on, *FLAG is true while the calling thread waits for the archive. FLAG is borrowed, and NULL ends that. */
void body_show_archive_waits(atomic_bool *flag);

#endif
