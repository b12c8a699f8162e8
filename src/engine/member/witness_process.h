/* witness_process.h - what the witness is started with. */
#ifndef ROOST_MEMBER_WITNESS_PROCESS_H
#define ROOST_MEMBER_WITNESS_PROCESS_H

/* Its arguments: WITNESS_VERB, the member's name, one of these, and the file with the authorities, if there is one. */
#define WITNESS_TLS "tls"
#define WITNESS_CLEAR "clear"

/* Its descriptors: a pipe that holds the secret, then a line for each address to tell; the process that it watches. */
#define WITNESS_PIPE 0
#define WITNESS_PROCESS 3

#endif
