export default { test: { include: ['keyv.mjs'] } };
