/* readmit_wire.h - the call that lets a slow or flapping member return to the in-sync set, before an operator's
 * hand-over to it.
 *
 * The argument "member" is its name, or is empty for any member. In the response, "readmitted" is true if the master
 * had kept such a member out. It enters the set when it has caught up. */
#ifndef ROOST_PROTOCOL_CALL_READMIT_WIRE_H
#define ROOST_PROTOCOL_CALL_READMIT_WIRE_H

#define READMIT_CALL "Roost/readmit"

#endif
