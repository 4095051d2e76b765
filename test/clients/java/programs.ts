import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Language, Program } from '../program.js';

const LIBRARIES_FILE = 'target/libraries.txt';

function program(name: string, mainClass: string, clusterDatabase: number): Program {
  return {
    name,
    command(directory) {
      const libraries = readFileSync(join(directory, LIBRARIES_FILE), 'utf8');
      const classPath = `${join(directory, 'target/classes')}:${libraries}`;
      // The first compiler tier and the serial collector leave more CPU time to the servers.
      return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classPath, mainClass];
    },
    databases: { group: 1, cluster: clusterDatabase },
    hasFieldTtls: true,
  };
}

export default {
  build: [
    [
      'mvn',
      '-B',
      '-q',
      'enforcer:enforce',
      'compiler:compile',
      'dependency:build-classpath',
      `-Dmdep.outputFile=${LIBRARIES_FILE}`,
    ],
  ],
  programs: [
    program('jedis', 'JedisWriter', 1),
    program('lettuce', 'LettuceWriter', 0),
    program('redisson', 'RedissonWriter', 1),
    program('spring', 'SpringWriter', 0),
  ],
} satisfies Language;
