/* control.h - requests from the traced processes, which write them to CONTROL_FD.
 *
 *   begin             starts the schedule again, so that it does not depend on how the test program was loaded
 *   open [FAULT...]   opens the window for faults, with these additional ones
 *   close             closes it
 *   counters          writes the report so far to STATE_DIR/counters
 *   operation         marks the beginning of an operation, at which hangs begin and end
 *   limit MS          limits the delays of slow threads outside windows
 *   extend SECONDS    raises the limit of virtual time
 *   hold THREAD-ID    stops a thread, and "release THREAD-ID" lets it continue
 *   reached NAME      test_reached()
 *   rare NAME         test_takes_rare_path(); the answer is 1 or 0 */
#ifndef ROOST_SCHEDULER_CONTROL_H
#define ROOST_SCHEDULER_CONTROL_H

#include "tracee.h"

/* Returns the answer, or -errno. */
long control_request(const struct thread *t);

#endif
