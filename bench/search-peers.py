"""The part of `npm run bench -- --search` that needs Python: the data sets, and the libraries that run in process.

usage: search-peers.py FOLDER prepare fashion-mnist|generated COUNT
       search-peers.py FOLDER hnswlib|faiss SETTINGS_AS_JSON

`prepare` writes base.f32, queries.f32 and truth.i32 to the folder. Both forms print JSON.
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


def build_hnswlib(base, settings):
    import hnswlib

    index = hnswlib.Index('ip', base.shape[1])
    index.init_index(len(base), M=settings['links'], ef_construction=settings['buildEffort'])
    index.set_num_threads(1)
    index.add_items(base)

    def search(queries, effort):
        index.set_ef(effort)
        return index.knn_query(queries, NEIGHBORS)[0]

    return version('hnswlib'), search


def build_faiss(base, settings):
    import faiss

    faiss.omp_set_num_threads(1)
    index = faiss.IndexHNSWFlat(base.shape[1], settings['links'], faiss.METRIC_INNER_PRODUCT)
    index.hnsw.efConstruction = settings['buildEffort']
    index.add(base)

    def search(queries, effort):
        index.hnsw.efSearch = effort
        return index.search(queries, NEIGHBORS)[1]

    return faiss.__version__, search


def timed(action):
    start = time.perf_counter()
    return action(), time.perf_counter() - start


def measure(folder, library, settings):
    settings = json.loads(settings)
    queries = np.fromfile(folder / 'queries.f32', 'f4').reshape(QUERIES, -1)
    base = np.fromfile(folder / 'base.f32', 'f4').reshape(-1, queries.shape[1])
    truth = np.fromfile(folder / 'truth.i32', 'i4').reshape(QUERIES, NEIGHBORS)
    build = {'hnswlib': build_hnswlib, 'faiss': build_faiss}[library]
    __import__(library)  # before the clock starts
    (release, search), build_seconds = timed(lambda: build(base, settings))
    points = []
    for effort in settings['efforts']:
        rounds = [timed(lambda: search(queries, effort)) for _ in range(settings['rounds'])]
        hits = sum(len(set(found.tolist()) & set(true.tolist())) for found, true in zip(rounds[0][0], truth))
        points.append({'recall': hits / truth.size, 'rate': QUERIES / float(np.median([seconds for _, seconds in rounds]))})
        if points[-1]['recall'] >= settings['lastRecall']:
            break
    return {'name': f'{library} {release}', 'buildSeconds': build_seconds, 'points': points}


folder, action, *arguments = sys.argv[1:]
print(json.dumps(prepare(Path(folder), *arguments) if action == 'prepare' else measure(Path(folder), action, *arguments)))
