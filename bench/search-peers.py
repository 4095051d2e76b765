"""The part of `npm run bench -- --search` that needs Python: the data sets, and the libraries that run in process.

usage: search-peers.py FOLDER prepare fashion-mnist|generated COUNT
       search-peers.py FOLDER hnswlib|faiss M EF_CONSTRUCTION

`prepare` writes base.f32, queries.f32 and truth.i32 to the folder. A library prints its name, and then answers the
input lines `add FIRST COUNT` and `search EF`. All output is lines of JSON.
"""
import gzip
import json
import sys
import time
from importlib.metadata import version
from pathlib import Path

import numpy as np

FASHION = Path('/usr/share/datasets/fashion-mnist')
QUERIES, NEIGHBORS = 1000, 10


def fashion_mnist(count):
    if not FASHION.exists():
        sys.exit('Fashion-MNIST is missing: install the Debian package dataset-fashion-mnist')

    def images(name):
        pixels = gzip.decompress((FASHION / f'{name}-images-idx3-ubyte.gz').read_bytes())
        return np.frombuffer(pixels, np.uint8, offset=16).reshape(-1, 784)

    return images('train')[:count].astype('f4'), images('t10k')[:QUERIES].astype('f4')


def generated(count):
    """Like text embeddings: 384 dimensions, near a subspace of 32, in overlapping clusters."""
    rng = np.random.default_rng(1)
    basis, centers = rng.standard_normal((32, 384), 'f4'), rng.standard_normal((1000, 32), 'f4')

    def draw(n):
        latent = centers[rng.integers(len(centers), size=n)] + rng.standard_normal((n, 32), 'f4')
        return latent @ basis + rng.standard_normal((n, 384), 'f4')

    return draw(count), draw(QUERIES)


def prepare(folder, name, count):
    base, queries = {'fashion-mnist': fashion_mnist, 'generated': generated}[name](int(count))
    for vectors, file in (base, 'base.f32'), (queries, 'queries.f32'):
        vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
        vectors.tofile(folder / file)
    nearest = [np.argpartition(-(batch @ base.T), NEIGHBORS)[:, :NEIGHBORS].astype('i4') for batch in np.split(queries, 20)]
    np.concatenate(nearest).tofile(folder / 'truth.i32')
    return {'count': len(base), 'dimensions': base.shape[1], 'queries': QUERIES, 'neighbors': NEIGHBORS}


def open_hnswlib(shape, links, build_effort):
    import hnswlib

    index = hnswlib.Index('ip', shape[1])
    index.init_index(shape[0], M=links, ef_construction=build_effort)
    index.set_num_threads(1)

    def search(queries, effort):
        index.set_ef(effort)
        return index.knn_query(queries, NEIGHBORS)[0]

    return version('hnswlib'), index.add_items, search


def open_faiss(shape, links, build_effort):
    import faiss

    faiss.omp_set_num_threads(1)
    index = faiss.IndexHNSWFlat(shape[1], links, faiss.METRIC_INNER_PRODUCT)
    index.hnsw.efConstruction = build_effort

    def search(queries, effort):
        index.hnsw.efSearch = effort
        return index.search(queries, NEIGHBORS)[1]

    return faiss.__version__, index.add, search


def timed(action, *arguments):
    start = time.perf_counter()
    return action(*arguments), time.perf_counter() - start


def answer(value):
    print(json.dumps(value), flush=True)


def serve(folder, library, links, build_effort):
    queries = np.fromfile(folder / 'queries.f32', 'f4').reshape(QUERIES, -1)
    base = np.memmap(folder / 'base.f32', 'f4', 'r').reshape(-1, queries.shape[1])
    open_library = {'hnswlib': open_hnswlib, 'faiss': open_faiss}[library]
    release, add, search = open_library(base.shape, int(links), int(build_effort))
    answer(f'{library} {release}')
    for line in sys.stdin:
        command, *numbers = line.split()
        if command == 'add':
            first, count = map(int, numbers)
            answer({'seconds': timed(add, np.array(base[first:first + count]))[1]})
        else:
            found, seconds = timed(search, queries, int(numbers[0]))
            answer({'seconds': seconds, 'found': found.tolist()})


folder, action, *arguments = sys.argv[1:]
if action == 'prepare':
    answer(prepare(Path(folder), *arguments))
else:
    serve(Path(folder), action, *arguments)
