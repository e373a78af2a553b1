/* `orca-agent volume WORK …` for copies between nodes: it runs rsync on both sides. ROOT has a folder for each volume.
 *
 *   measure ROOT            prints the bytes that the volumes take, and those that are free there
 *   prefill ROOT BASIS      takes the files that are missing from earlier copies on this node, if there is such a folder
 *   send ROOT KIND MARK     one round, whose stdin and stdout are connected to those of `receive`; the exit code is rsync's
 *   receive ROOT
 *   sync ROOT               writes them to the disk
 *   read-ahead ROOT FILE    keeps checksums of their files in FILE (file_sums.h)
 *   sums ROOT FILE          prints a checksum for each of their files, and reads only those that FILE does not know
 *   relay HOST COMMAND…     what the sending rsync starts in place of ssh
 *
 * rsync passes over a file whose size and modification time are equal on both sides. So a round begins with the names of the files that may have
 * changed since MARK (change_scan.h), and the receiver gives those another time. The words of its rsync's command follow, then rsync's own protocol.
 * Threads: a process of its own. */
#ifndef ORCA_AGENT_VOLUMES_COPY_TOOL_H
#define ORCA_AGENT_VOLUMES_COPY_TOOL_H

/* argv[0] is WORK. Returns the exit code; -1: it is none of these. */
int copy_tool_main(int argc, char **argv);

#endif
